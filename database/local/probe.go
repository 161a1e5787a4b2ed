package local

import (
	"context"
	"fmt"
	"sync"
	"syscall"
)

// probes has the probe under way for each directory. One that hangs in the kernel keeps its
// thread, so later callers wait for it and begin no other.
var probes sync.Map

// probe is one attempt to write to a directory's disk. Err is set before done is closed.
type probe struct {
	done chan struct{}
	err  error
}

// TestDisks does the work of [database.DiskTester] for a server's directories.
func TestDisks(ctx context.Context, dirs []string) error {
	for _, dir := range dirs {
		known, runs := probes.LoadOrStore(dir, &probe{done: make(chan struct{})})
		p := known.(*probe)
		if !runs {
			go func() {
				p.err = tryDisk(dir)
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

// tryDisk measures the room first, because root may write where the server's user may not.
func tryDisk(dir string) error {
	if r, err := roomOf(dir); err == nil && r.full() && (r.noInodes || r.free < noRoom) {
		return syscall.ENOSPC
	}
	return writeBlock(dir)
}

// KillCommand does the work of [database.Killable] for a server's process.
func (p Process) KillCommand() string {
	if !p.Runs() {
		return ""
	}
	return fmt.Sprintf("kill -9 %d", p.ID)
}
