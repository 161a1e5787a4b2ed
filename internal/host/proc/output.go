package proc

import (
	"cmp"
	"errors"
	"io"
	"os"
	"os/exec"
	"time"

	"golang.org/x/sys/unix"
)

// outputPipe carries a program's output to a writer. The pipes of os/exec won't do: its WaitDelay
// also drops what the program wrote before it ended, if the writer or this process is slow.
type outputPipe struct {
	from, to *os.File
	open     bool       // another process may still write; final once copied has its value
	copied   chan error // gets one value
}

func newOutputPipe(w io.Writer) (*outputPipe, error) {
	from, to, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	p := &outputPipe{from: from, to: to, copied: make(chan error, 1)}
	go func() {
		err := p.copyTo(w)
		if err != nil {
			from.Close() // or the program would wait for a reader
		}
		p.copied <- err
	}()
	return p, nil
}

// widePipe is the most that the kernel lets any user's pipe hold by default; see pipe(7).
const widePipe = 1 << 20

// Widen enlarges a pipe for a long stream, so that its two ends seldom wait for each other. A
// refusal only costs time.
func Widen(pipe *os.File) {
	if raw, err := pipe.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _, _ = unix.FcntlInt(fd, unix.F_SETPIPE_SZ, widePipe) })
	}
}

// copyTo copies until the pipe's end, or until its deadline and then what the pipe holds.
func (p *outputPipe) copyTo(w io.Writer) error {
	buf := make([]byte, 32<<10)
	for {
		n, err := p.from.Read(buf)
		switch {
		case err == io.EOF:
			return nil
		case errors.Is(err, os.ErrDeadlineExceeded):
			p.open = true
			return p.copyRest(w)
		case err != nil:
			return err
		}
		if _, err := w.Write(buf[:n]); err != nil {
			return err
		}
		if n == len(buf) && n < widePipe/4 { // the program writes faster than this reads
			Widen(p.from)
			buf = make([]byte, widePipe/4)
		}
	}
}

// copyRest takes only what is there now, because a process that was left behind may write for ever.
func (p *outputPipe) copyRest(w io.Writer) error {
	n, err := unreadBytes(p.from)
	if err != nil {
		return err
	}
	if err := p.from.SetReadDeadline(time.Time{}); err != nil {
		return err
	}
	_, err = io.CopyN(w, p.from, int64(n))
	return err
}

// finish is called when the program has ended, and returns when the writer has all of its output.
// With keep, cat reads what comes later: a service that the program started would be killed by its
// next line (SIGPIPE). Like the service, cat outlives this process.
func (p *outputPipe) finish(keep bool) error {
	defer p.from.Close()
	p.to.Close() // the pipe has no end before
	p.from.SetReadDeadline(time.Now().Add(outputGrace))
	err := <-p.copied
	if keep && p.open {
		cat := exec.Command("cat")
		cat.Stdin = p.from
		detach(cat)
		if ordinarily(cat.Start) == nil {
			go cat.Wait()
		}
	}
	return err
}

// unreadBytes is how much a pipe holds.
func unreadBytes(pipe *os.File) (n int, err error) {
	raw, err := pipe.SyscallConn()
	if err != nil {
		return 0, err
	}
	closed := raw.Control(func(fd uintptr) {
		var held uint32
		held, err = unix.IoctlGetUint32(int(fd), unix.TIOCINQ) // FIONREAD in pipe(7)
		n = int(held)
	})
	return n, cmp.Or(closed, err)
}
