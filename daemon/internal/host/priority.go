package host

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/host/proc"
)

// realTimePriority is above all ordinary processes, and below the kernel's own threads, such as
// those of network cards (50).
const realTimePriority = 10

// TakeRealTime gives this process real-time priority, so that a holder renews and releases in time
// on a busy node. Call it at the start, before any program is run. It raises each thread, and later
// threads inherit the priority. A process that already has another policy, for example from its
// service manager, keeps it. The kernel always leaves a twentieth of each processor to ordinary
// programs (sched_rt_runtime_us).
func TakeRealTime() error {
	if own, err := unix.SchedGetAttr(os.Getpid(), 0); err == nil && own.Policy != unix.SCHED_NORMAL {
		return nil
	}
	for {
		raised, err := raiseThreads()
		if err != nil {
			return fmt.Errorf("real time: %w (%s)", err, whyRefused())
		}
		if len(raised) == 0 { // else an ordinary thread may have started another one meanwhile
			return nil
		}
		awaitClones(raised)
	}
}

// raiseThreads raises the ordinary threads and returns them. It includes a thread that has ended
// meanwhile, because that thread may have started another one first.
func raiseThreads() (raised []int, err error) {
	threads, err := procfs.AllThreads(os.Getpid())
	if err != nil {
		return nil, err
	}
	for _, t := range threads {
		id := t.PID
		now, err := unix.SchedGetAttr(id, 0)
		if err == nil && now.Policy != unix.SCHED_NORMAL {
			continue
		}
		if err == nil {
			err = unix.SchedSetAttr(id, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_RR, Priority: realTimePriority}, 0)
		}
		if err != nil && !errors.Is(err, unix.ESRCH) {
			return raised, err
		}
		raised = append(raised, id)
	}
	return raised, nil
}

// cloneWithin limits the wait for a thread of a C library that blocks all signals for good.
const cloneWithin = 2 * time.Second

// awaitClones waits until the threads have finished any clone(2) that they were in. The kernel
// copies the policy early in that call, and lists the new thread only at its end. A thread takes
// a signal only after its call has ended, and Go ignores a SIGURG that it didn't expect.
//
// syscall.AllThreadsSyscall is not available with cgo. It also spins while it waits, and a spinning
// thread in real time keeps the ordinary ones from its processor.
func awaitClones(threads []int) {
	for _, id := range threads {
		_ = unix.Tgkill(os.Getpid(), id, unix.SIGURG) // it fails for a thread that has ended
	}
	deadline := time.Now().Add(cloneWithin)
	for _, id := range threads {
		for proc.IsPending(id, unix.SIGURG) && time.Now().Before(deadline) {
			time.Sleep(time.Millisecond)
		}
	}
}

// whyRefused returns the likely reason why the kernel refuses real time, with a remedy.
func whyRefused() string {
	caps := [2]unix.CapUserData{}
	err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &caps[0])
	if err == nil && caps[0].Effective&(1<<unix.CAP_SYS_NICE) == 0 {
		return "give the daemon CAP_SYS_NICE, or LimitRTPRIO=" + strconv.Itoa(realTimePriority)
	}
	return "the daemon's control group has no real-time budget, or RestrictRealtime or a container forbids it; if lease renewals are late, raise CPUWeight"
}
