// Package exception lists the circumstances in which a check of the simulation is waived, and
// counts how often each was needed. list.go has the list.
//
// An exception is not part of a check's definition, such as the time that a daemon gets to react,
// or a condition that the guarantee itself states. The checks stay in packages sim and ledgers.
package exception

import (
	"fmt"
	"sync"
	"testing"
)

// Exception is a circumstance in which a check is waived.
type Exception struct {
	Name   string
	Reason string
	// Manual is the sentence of docs/safety.md that admits it, if it narrows a guarantee. The check
	// must then test the condition that the sentence names.
	Manual string
	// Example is a history that fails without it.
	Example History

	uses  int // how many histories needed it
	first History
}

// History is a seed of a test. The test's name begins with its package: "sim TestStories/name".
type History struct {
	Test string
	Seed uint64
}

var (
	all []*Exception
	mu  sync.Mutex // guards the counters
)

func add(e Exception) *Exception {
	all = append(all, &e)
	return &e
}

// Tally counts each exception once for a history. It is not safe for concurrent use.
type Tally struct {
	History History
	Log     func(format string, args ...any) // adds a line to the history's trace

	used map[*Exception]bool
}

// Excuses reports whether an exception applies, and counts it if so. Call it last, when the check
// is known to fail otherwise:
//
//	if broken && !tally.Excuses(exception.LyingDevice, lied) {
func (t *Tally) Excuses(e *Exception, applies bool) bool {
	if !applies || t.used[e] {
		return applies
	}
	if t.used == nil {
		t.used = map[*Exception]bool{}
	}
	t.used[e] = true
	t.Log("EXCEPTION: %s", e.Name)
	mu.Lock()
	defer mu.Unlock()
	if e.uses++; e.uses == 1 {
		e.first = t.History
	}
	return true
}

// ReportIfVerbose prints how many histories of this process have needed each exception, and the
// first of them.
func ReportIfVerbose() {
	if !testing.Verbose() {
		return
	}
	mu.Lock()
	defer mu.Unlock()
	for _, e := range all {
		if e.uses > 0 {
			fmt.Printf("%s %d times, first in %q, seed %d\n", e.reportPrefix(), e.uses, e.first.Test, e.first.Seed)
		}
	}
}

func (e *Exception) reportPrefix() string { return fmt.Sprintf("exception %q:", e.Name) }
