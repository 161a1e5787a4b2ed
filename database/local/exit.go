package local

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/database/internal/poll"
)

// followTime is how long the first thread of a killed process may end after another one.
const followTime = 50 * time.Millisecond

var errUnknownProcess = errors.New("the process isn't known")

// AwaitExit returns nil when it has ended with all its threads. It takes no thread meanwhile.
func (p Process) AwaitExit(ctx context.Context) error {
	if p.ID == 0 {
		return errUnknownProcess
	}
	fd, err := p.open()
	if err != nil || fd < 0 {
		return err
	}
	return awaitEnd(ctx, fd)
}

// AwaitExiting returns nil when it has ended, or is [Process.Exiting].
//
// The kernel reports the end of a process only after its last thread has freed all the memory. So
// two threads are watched as well, of which at most one is the last.
func (p Process) AwaitExiting(ctx context.Context) error {
	if p.ID == 0 {
		return errUnknownProcess
	}
	for ended := false; !ended; { // a thread may also end by itself
		fd, err := p.open()
		if err != nil || fd < 0 {
			return err
		}
		if err := awaitAny(ctx, append(p.openThreads(2), fd)); err != nil {
			return err
		}
		poll.Briefly(ctx, followTime, func() (bool, error) {
			ended = p.Exiting() || !p.Runs()
			return ended, nil
		})
	}
	return nil
}

// openThreads returns pidfds of up to n threads, the oldest after the first one. Before Linux 6.9
// there are none.
func (p Process) openThreads(n int) (fds []int) {
	dir, err := os.Open(fmt.Sprintf("/proc/%d/task", p.ID))
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(1 + n)
	for _, name := range names[min(1, len(names)):] {
		id, _ := strconv.Atoi(name)
		if fd, err := unix.PidfdOpen(id, unix.PIDFD_THREAD); err == nil {
			fds = append(fds, fd)
		}
	}
	return fds
}

// awaitAny waits until one of some pidfds reports an end, and closes them all.
func awaitAny(ctx context.Context, fds []int) error {
	var waiting sync.WaitGroup
	defer waiting.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error, len(fds))
	for _, fd := range fds {
		waiting.Go(func() { results <- awaitEnd(ctx, fd) })
	}
	return <-results
}

func awaitEnd(ctx context.Context, fd int) error {
	if err := unix.SetNonblock(fd, true); err != nil { // so that the runtime polls it
		return errors.Join(err, unix.Close(fd))
	}
	file := os.NewFile(uintptr(fd), "pidfd")
	defer file.Close()
	defer context.AfterFunc(ctx, func() { file.Close() })()
	raw, err := file.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Read(func(uintptr) bool {
		n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
		return n > 0
	})
}
