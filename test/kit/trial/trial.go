// Package trial lets benchmarks use fixtures that were written for tests. Package testing runs no
// benchmarks side by side, shares no fixture that may fail between them, and cuts their logs short.
package trial

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// Trial is a [testing.TB] with its own log, failure and clean-ups. Fatal and Skip end only the
// function that was given to [Trial.Run].
type Trial struct {
	testing.TB
	name     string
	verbose  bool
	failed   atomic.Bool
	mu       sync.Mutex
	log      strings.Builder
	cleanups []func()
}

// New begins a trial. Its log is printed at once if verbose, and otherwise only after a failure.
func New(parent testing.TB, name string, verbose bool) *Trial {
	return &Trial{TB: parent, name: name, verbose: verbose}
}

// Run calls f, and reports whether it returned and nothing has failed.
func (t *Trial) Run(f func()) (ok bool) {
	var done sync.WaitGroup
	done.Go(func() { f(); ok = !t.Failed() })
	done.Wait()
	return ok
}

// End runs the clean-ups, and passes a failure on to the parent.
func (t *Trial) End() {
	for _, f := range slices.Backward(t.cleanups) {
		t.Run(f)
	}
	if t.Failed() {
		fmt.Print(t.log.String())
		t.TB.Errorf("%s failed", t.name)
	}
}

func (t *Trial) Log(args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if line := t.name + ": " + fmt.Sprintln(args...); t.verbose {
		fmt.Print(line)
	} else {
		t.log.WriteString(line)
	}
}

func (t *Trial) Skip(args ...any) {
	fmt.Print(t.name, " is left out: ", fmt.Sprintln(args...))
	runtime.Goexit()
}

func (t *Trial) Name() string                      { return t.name }
func (t *Trial) Failed() bool                      { return t.failed.Load() }
func (t *Trial) Cleanup(f func())                  { t.cleanups = append(t.cleanups, f) }
func (t *Trial) Error(args ...any)                 { t.Log(args...); t.failed.Store(true) }
func (t *Trial) Fatal(args ...any)                 { t.Error(args...); runtime.Goexit() }
func (t *Trial) Logf(format string, args ...any)   { t.Log(fmt.Sprintf(format, args...)) }
func (t *Trial) Errorf(format string, args ...any) { t.Error(fmt.Sprintf(format, args...)) }
func (t *Trial) Fatalf(format string, args ...any) { t.Fatal(fmt.Sprintf(format, args...)) }
