package proc

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// DetachAfter is how long a caller waits for a detached program. Quick programs thus run one after
// the other, and one that never ends delays the next by this much.
const DetachAfter = time.Second

// Detached takes every limit from a program. [Run] waits for [DetachAfter] at most, and a program
// that runs on counts as having succeeded. It outlives this process, unless [EndDetached] ends it.
// Its output is discarded: a pipe would lose its reader with this process.
type Detached struct {
	// Hurry ends the wait when it is closed. It may be nil.
	Hurry <-chan struct{}
	// Failed is called when the program fails after Run has returned. It may be nil.
	Failed func(error)
}

func (d *Detached) run(ctx context.Context, c Command) (Result, error) {
	started, exited := make(chan struct{}), make(chan error, 1)
	go func() {
		runtime.LockOSThread() // see ordinarily
		defer runtime.UnlockOSThread()
		cmd := c.prepare()
		if err := c.start(cmd); err != nil {
			exited <- err
			return
		}
		forget := noteDetached(cmd.Process.Pid)
		close(started)
		err := cmd.Wait()
		forget()
		exited <- err
	}()
	var over <-chan time.Time
	var hurry <-chan struct{}
	for {
		select {
		case <-started:
			started, over, hurry = nil, time.After(DetachAfter), d.Hurry
			continue
		case err := <-exited:
			return (&run{err: err}).result(context.WithoutCancel(ctx), c) // the end of ctx kills nothing
		case <-over:
		case <-hurry:
		case <-ctx.Done():
		}
		go d.report(c.Path, exited)
		return Result{}, nil
	}
}

func (d *Detached) report(path string, exited <-chan error) {
	if err := <-exited; err != nil && d.Failed != nil {
		d.Failed(fmt.Errorf("%s: %w", path, err))
	}
}

// A detached program gets SIGTERM when the daemon is stopped, as keepalived's notify scripts do. It
// outlives a reload and a crash, so PR_SET_PDEATHSIG won't do: the next process keeps the addresses
// and notifies nobody of that, so nothing would start the program's service again.

// detachedName is the note of a detached program, by its number and its start.
const detachedName = "detached-%d-%d"

// noteDetached writes down a child that is not reaped yet, until forget is called.
func noteDetached(pid int) (forget func()) {
	p, err := readProcess(pid)
	if err != nil || noteDir == "" {
		return func() {}
	}
	name := fmt.Sprintf(detachedName, p.pid, p.start)
	writeNote(name, BootID(), nil)
	return func() { removeNote(name) }
}

// detachedOf reports whether a note is that of a detached program.
func detachedOf(name string) (p process, is bool) {
	_, err := fmt.Sscanf(name, detachedName, &p.pid, &p.start)
	return p, err == nil
}

// EndDetached sends SIGTERM to the detached programs that still run, also to those of earlier
// daemons. One that began less than grace ago may first use the rest of that time. Their children stay.
// It knows only programs that began after [EndLeftovers].
func EndDetached(grace time.Duration) {
	notes, _ := os.ReadDir(noteDir)
	began := time.Now()
	for _, n := range notes {
		p, is := detachedOf(n.Name())
		if !is {
			continue
		}
		if info, err := os.Stat(filepath.Join(noteDir, n.Name())); err == nil {
			end := began.Add(grace - max(began.Sub(info.ModTime()), 0))
			for p.exists() && time.Now().Before(end) {
				time.Sleep(10 * time.Millisecond)
			}
		}
		if now, err := readProcess(p.pid); err == nil && now.is(p) {
			_ = unix.Kill(p.pid, unix.SIGTERM)
		}
		removeNote(n.Name())
	}
}
