package health

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"syscall"
)

// outOfDescriptors reports whether a probe failed because the daemon has too many open files. That
// says nothing about what is checked. A shortage of the whole machine (ENFILE) does, and counts.
func outOfDescriptors(err error) bool {
	if err == nil || errors.Is(err, syscall.EMFILE) {
		return err != nil
	}
	f, err := os.Open(os.DevNull) // not every probe passes the cause on
	if err == nil {
		f.Close()
	}
	return errors.Is(err, syscall.EMFILE)
}

var errDescriptors = errors.New("the daemon has too many open files; raise LimitNOFILE")

// skips reports whether an answer is to be ignored, and reports the first of a row.
func (c *Check) skips(err error) bool {
	switch {
	case c.asks == aLink && !isUnanswered(err): // events need no new descriptor
		c.markStale(nil)
	case outOfDescriptors(err):
		c.markStale(errDescriptors)
	case isUnanswered(err):
		c.markStale(fmt.Errorf("%w; check that the command ip address works for the daemon's user", err))
	default:
		c.markStale(nil)
	}
	return c.skipping
}

// markStale records why the check keeps its last result, or with nil that it doesn't.
func (c *Check) markStale(why error) {
	if c.skipping == (why != nil) {
		return
	}
	if c.skipping = why != nil; c.skipping {
		slog.Error("check cannot run and keeps its last result", "check", c.o.Name, "error", why)
	}
	if c.o.Stale != nil {
		c.o.Stale(why)
	}
}
