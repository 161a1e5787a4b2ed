package proc

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// A killed process that is inside a system call, say on a dead disk, ends only when the call
// returns. It runs no further instruction, but the call may still take effect.

// killGrace is how long [Run] waits for killed processes to end.
var killGrace = time.Second

// Hanging is the error of a program that was killed, and of which a process still exists. Callers
// wait for its end before they run the program again, or undo its work.
type Hanging struct {
	Ended     <-chan struct{} // closed when all of its processes are gone
	Processes string          // names them for people, as "process 4711 (mount)"
	cause     error
}

func (h *Hanging) Error() string {
	text := h.Processes + " was killed, but it hangs in the kernel"
	if h.cause == nil {
		return text
	}
	return text + ": " + h.cause.Error()
}

func (h *Hanging) Unwrap() error { return h.cause }

type subjectsKey struct{}

// For returns a context whose programs act on a subject, such as a group. [Stuck] finds them by it.
func For(ctx context.Context, subject string) context.Context {
	return context.WithValue(ctx, subjectsKey{}, append(slices.Clip(subjectsOf(ctx)), subject))
}

func subjectsOf(ctx context.Context) []string {
	subjects, _ := ctx.Value(subjectsKey{}).([]string)
	return subjects
}

// Stuck returns a killed program for the subject that still exists, or nil. After [EndLeftovers] it
// also knows those of earlier daemons under this kernel.
func Stuck(subject string) *Hanging {
	registry.Lock()
	defer registry.Unlock()
	dropEnded()
	for _, k := range registry.killed {
		if slices.Contains(k.subjects, subject) {
			return k.hanging
		}
	}
	return nil
}

// Interrupted reports whether an earlier daemon under this kernel ended before a program for the
// subject did.
func Interrupted(subject string) bool {
	registry.Lock()
	defer registry.Unlock()
	return slices.Contains(registry.interrupted, subject)
}

// registry is what [Stuck] and [Interrupted] answer from.
var registry struct {
	sync.Mutex
	killed      []killedProgram
	interrupted []string
}

type killedProgram struct {
	subjects []string
	hanging  *Hanging
}

// register has [Stuck] find a program until it has ended.
func register(subjects []string, h *Hanging) {
	registry.Lock()
	defer registry.Unlock()
	dropEnded()
	registry.killed = append(registry.killed, killedProgram{subjects, h})
}

// dropEnded is called with the registry's lock.
func dropEnded() {
	registry.killed = slices.DeleteFunc(registry.killed, func(k killedProgram) bool {
		select {
		case <-k.hanging.Ended:
			return true
		default:
			return false
		}
	})
}

// process is one life of a process: its number is used again, but not with the same start.
type process struct {
	pid, parent, group, session int

	start   uint64 // in clock ticks since the kernel's boot
	name    string
	ended   bool // only its exit status is left
	exiting bool // it runs none of its code any more
}

func (p process) is(other process) bool { return p.pid == other.pid && p.start == other.start }

// awaitEnd returns when the processes are gone. They are not our children, so it polls.
func awaitEnd(killed []process) {
	pause := time.Millisecond
	for _, p := range killed {
		for p.exists() {
			time.Sleep(pause)
			pause = min(2*pause, 100*time.Millisecond)
		}
		forgetKilled(p)
	}
}

// nameExisting names the first of the processes that still exists, and counts the others.
func nameExisting(killed []process) string {
	left := slices.DeleteFunc(slices.Clone(killed), func(p process) bool { return !p.exists() })
	if len(left) == 0 {
		return "a process" // it has no number yet: the kernel is still loading its program
	}
	printable := strings.Trim(fmt.Sprintf("%q", left[0].name), `"`)
	if len(left) > 1 {
		return fmt.Sprintf("process %d (%s, and %d more)", left[0].pid, printable, len(left)-1)
	}
	return fmt.Sprintf("process %d (%s)", left[0].pid, printable)
}
