package health

import (
	"errors"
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

// skips reports whether an answer is to be ignored, and logs the first of a row.
func (c *Check) skips(err error) bool {
	was := c.skipping
	if c.skipping = outOfDescriptors(err); c.skipping && !was {
		slog.Error("check cannot run and keeps its last result: the daemon has too many open files; raise LimitNOFILE", "check", c.o.Name)
	}
	return c.skipping
}
