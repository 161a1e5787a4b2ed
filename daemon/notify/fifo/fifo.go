// Package fifo tells of events in a named pipe, a line each: in keepalived's words, so that what reads its notify_fifo
// can read this one, or as JSON.
//
// It owns the pipe: making it, finding readers that come and go, never waiting for one. What nobody reads waits in the
// lane, which drops the oldest. Lines are written whole or not at all.
package fifo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/daemon/notify"
)

// Mode is what a pipe that is made here has: it is for the owner alone.
const Mode = 0o600

// Format is how a line reads.
type Format string

// The formats.
const (
	JSON       Format = "json"
	Keepalived Format = "keepalived"
)

// FIFO is a named pipe. Deliveries must not be concurrent.
type FIFO struct {
	path   string
	format Format
	fd     int    // -1: not open
	saying string // the key of the event that is being written
	said   int    // of its lines
}

// New is a pipe that nobody has looked for yet.
func New(path string, format Format) *FIFO { return &FIFO{path: path, format: format, fd: -1} }

// Make makes the pipe if there is none. What is there already must be one, and not everybody's to read or write.
// It is made when there is something to tell, but a reader may want to be there before.
func (f *FIFO) Make() error {
	err := unix.Mkfifo(f.path, Mode)
	if err == nil {
		return os.Chmod(f.path, Mode) // whatever the umask
	}
	if !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("fifo %s: %w", f.path, err)
	}
	info, err := os.Lstat(f.path)
	switch {
	case err != nil:
		return fmt.Errorf("fifo: %w", err)
	case info.Mode().Type() != os.ModeNamedPipe:
		return fmt.Errorf("fifo %s: there is something else, %s; remove it, or choose another path", f.path, info.Mode())
	case info.Mode().Perm()&0o007 != 0:
		return fmt.Errorf("fifo %s: every user of the machine may use it (%s); run chmod o= %s", f.path, info.Mode(), f.path)
	}
	return nil
}

// Close closes the pipe, which stays where it is: readers may wait for the next daemon.
func (f *FIFO) Close() error {
	if f.fd < 0 {
		return nil
	}
	fd := f.fd
	f.fd = -1
	return unix.Close(fd)
}

// Name is the pipe's path.
func (f *FIFO) Name() string { return "fifo " + f.path }

// Wants is true for events that the format has words for.
func (f *FIFO) Wants(e notify.Event) bool {
	return f.format == JSON || e.KeepalivedState() != ""
}

// Deliver writes the lines of events, or says that nobody reads. It never waits.
func (f *FIFO) Deliver(_ context.Context, events []notify.Event, missed int) error {
	for _, e := range events {
		if f.saying != e.Key {
			f.saying, f.said = e.Key, 0
		}
		lines := f.lines(e, missed)
		for ; f.said < len(lines); f.said++ {
			if err := f.write(lines[f.said]); err != nil {
				return err
			}
		}
		missed = 0
	}
	return nil
}

// lines are an event's. keepalived has no words for what was missed; the log tells it.
func (f *FIFO) lines(e notify.Event, missed int) [][]byte {
	var out [][]byte
	if f.format == Keepalived {
		for _, l := range e.KeepalivedLines() {
			out = append(out, []byte(l+"\n"))
		}
		return out
	}
	if missed > 0 {
		b, _ := json.Marshal(struct { // can't fail
			Event  string `json:"event"`
			Missed int    `json:"missed"`
		}{"missed", missed})
		out = append(out, append(b, '\n'))
	}
	return append(out, append(e.JSON(), '\n'))
}

// write writes a line if somebody has the pipe open and there is room for it.
func (f *FIFO) write(line []byte) error {
	if f.fd >= 0 && !f.same() {
		f.Close() // somebody took the pipe away; a new one has other readers
	}
	if f.fd < 0 {
		if err := f.open(); err != nil {
			return err
		}
	}
	n, err := unix.Write(f.fd, line)
	switch {
	case errors.Is(err, unix.EPIPE), errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EINTR):
		// The pipe stays open: what the last reader left in it is for the next.
		return fmt.Errorf("fifo %s: %w", f.path, notify.ErrNobody)
	case err != nil:
		return fmt.Errorf("fifo %s: %w", f.path, err)
	case n < len(line): // PIPE_BUF is more than any line
		return fmt.Errorf("fifo %s: a line of %d bytes was cut", f.path, len(line))
	}
	return nil
}

// open opens the pipe for writing, which succeeds when somebody reads.
func (f *FIFO) open() error {
	if err := f.Make(); err != nil {
		return err
	}
	fd, err := unix.Open(f.path, unix.O_WRONLY|unix.O_NONBLOCK|unix.O_CLOEXEC|unix.O_NOFOLLOW, 0)
	switch {
	case errors.Is(err, unix.ENXIO):
		return fmt.Errorf("fifo %s: %w", f.path, notify.ErrNobody)
	case err != nil:
		return fmt.Errorf("fifo %s: %w", f.path, err)
	}
	f.fd = fd
	return nil
}

// same reports whether the path still leads to the open pipe.
func (f *FIFO) same() bool {
	var open, there unix.Stat_t
	if unix.Fstat(f.fd, &open) != nil || unix.Lstat(f.path, &there) != nil {
		return false
	}
	return open.Ino == there.Ino && open.Dev == there.Dev
}
