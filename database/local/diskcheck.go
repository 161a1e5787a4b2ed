package local

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"syscall"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/internal/problem"
)

// diskSpace is what a file system has left for users other than root, in bytes.
type diskSpace struct {
	free, size uint64
	noInodes   bool
}

// leastRoom is one segment of PostgreSQL's log. A server that fails to grow a file gives the part
// back, so a disk that stops it need not show zero.
const leastRoom = 16 << 20

func (r diskSpace) full() bool { return r.noInodes || r.low() && r.free < leastRoom }

// low reports less than a tenth. A file system that tells no size is never low.
func (r diskSpace) low() bool { return r.free < r.size/10 }

// FullDisk is the first of a server's directories in which it can't count on writing, or "".
func FullDisk(dirs []string) string { return first(dirs, diskSpace.full) }

// LowDisks reports the first of a server's directories whose disk is nearly full. The text has no
// amount, because it is published, and would change all the time.
func LowDisks(dirs []string) []dbstate.Problem {
	dir := first(dirs, diskSpace.low)
	if dir == "" {
		return nil
	}
	return []dbstate.Problem{{
		Code: problem.DiskLow, Text: fmt.Sprintf("the disk of %s is nearly full: less than a tenth is free", dir), Remedy: "free up space on that disk", Warns: true,
	}}
}

func first(dirs []string, is func(diskSpace) bool) string {
	i := slices.IndexFunc(dirs, func(dir string) bool {
		r, err := diskSpaceOf(dir)
		return err == nil && is(r)
	})
	if i < 0 {
		return ""
	}
	return dirs[i]
}

// probes has the probe under way for each directory. One that hangs in the kernel keeps its
// thread, so later callers wait for it and begin no other.
var probes sync.Map

// probe is one attempt to write to a directory's disk. Err is set before done is closed.
type probe struct {
	done chan struct{}
	err  error
}

// TestDisks does the work of [database.Process] for a server's directories. It writes with the
// rights of the owner of the first one, which is the data directory.
func TestDisks(ctx context.Context, dirs []string) error {
	for _, dir := range dirs {
		known, runs := probes.LoadOrStore(dir, &probe{done: make(chan struct{})})
		p := known.(*probe)
		if !runs {
			go func() {
				p.err = tryDisk(confine.To(dirs[0]), dir)
				probes.Delete(dir)
				close(p.done)
			}()
		}
		select {
		case <-p.done:
			if p.err != nil {
				return fmt.Errorf("a test write to the disk of %s: %w", dir, p.err)
			}
		case <-ctx.Done():
			return fmt.Errorf("a test write to the disk of %s hangs: %w", dir, context.Cause(ctx))
		}
	}
	return nil
}

// noRoom is so little room that tables can't grow, in bytes.
const noRoom = 1 << 20

// tryDisk measures the room first, because one block may still fit on a disk that is full.
func tryDisk(as confine.User, dir string) error {
	if r, err := diskSpaceOf(dir); err == nil && r.full() && (r.noInodes || r.free < noRoom) {
		return syscall.ENOSPC
	}
	var fault error // a directory that is refused says nothing about its disk
	_ = as.Do(func() error { fault = writeBlock(dir); return nil })
	return fault
}
