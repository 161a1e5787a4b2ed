// Package ledgers plays seeded histories of real daemons over the real ledgers: raftnode, and
// arbiter/remote with raftnode as its arbiters. Time is virtual. Only what lies outside the program
// is made up: the network, the speed of disks, the kernel, hooks and power devices.
//
// Package sim tries the claim rule against a model of the ledger. This one tries what that model
// leaves out: connections, elections, hand-overs and disks. audit_test.go has what must hold.
package ledgers

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/memdir"
	"github.com/solevip/solevip/test/sim/exception"
)

// world is one history.
type world struct {
	t     *testing.T
	plan  plan
	dir   string
	began time.Time

	// mu guards the world and all its parts. The story holds it except while it sleeps. Nobody calls
	// the program with it, or waits with it.
	mu       sync.Mutex
	dice     *rand.Rand // for the story, so that a change in the program leaves a seed its faults
	noise    *rand.Rand // for the delays of packets and disks
	machines []*machine
	members  []*machine
	voters   []*machine
	net      network
	audit    audit
	tally    exception.Tally
	logs     []io.Closer // of all Raft nodes that ever ran
	lines    []string
	over     bool

	noAdverts bool // VRRP is blocked
}

// play runs a story in a new world. It must be called in a bubble of virtual time.
func (w *world) play(t *testing.T, story func(*world)) {
	w.t, w.began = t, time.Now()
	w.tally = exception.Tally{History: exception.History{Test: "ledgers " + t.Name(), Seed: w.plan.seed}, Log: w.log}
	w.dice, w.noise = rand.New(rand.NewPCG(w.plan.seed, 1)), rand.New(rand.NewPCG(w.plan.seed, 2))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.build()
	w.log("%v", w.plan)
	for _, m := range w.machines {
		m.powerOn()
	}
	story(w)
	w.over = true
	for _, m := range w.machines {
		m.powerOff()
	}
	w.sleep(2 * time.Minute) // for the goroutines of killed processes to end
}

// newWorld has its files in memory where that is possible: Raft syncs each entry.
func newWorld(t *testing.T, p plan) *world {
	return &world{plan: p, dir: memdir.New(t)}
}

func (w *world) remove() {
	for _, l := range w.logs {
		l.Close()
	}
	os.RemoveAll(w.dir)
}

// must ends the test at an error of the machine that runs it.
func (w *world) must(err error) {
	if err != nil {
		w.t.Error(err)
		w.over = true
	}
}

func (w *world) now() time.Duration { return time.Since(w.began) }

// sleep lets the world run. The caller holds the lock.
func (w *world) sleep(d time.Duration) {
	w.mu.Unlock()
	defer w.mu.Lock()
	time.Sleep(d)
}

// await sleeps until something is so, and reports whether it was within the limit.
func (w *world) await(limit time.Duration, done func() bool) bool {
	for end := w.now() + limit; !done(); w.sleep(w.plan.timing.Heartbeat / 10) {
		if w.now() >= end || w.over {
			return false
		}
	}
	return true
}

// do runs f with the lock.
func (w *world) do(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// after runs f later, with the lock.
func (w *world) after(d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, func() { w.do(f) })
}

func (w *world) log(format string, args ...any) {
	if !w.over {
		w.lines = append(w.lines, fmt.Sprintf("%10.4f %s", w.now().Seconds(), fmt.Sprintf(format, args...)))
	}
}

func between(r *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(r.Int64N(int64(most-least)+1))
}

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

// diary puts a process's log into the history.
type diary struct{ p *process }

func (d diary) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelDebug }

func (d diary) Handle(_ context.Context, r slog.Record) error {
	var text strings.Builder
	r.Attrs(func(a slog.Attr) bool {
		text.WriteString(" " + a.String())
		return true
	})
	d.p.do(func() { d.p.w.log("%s:   %s%s", d.p.name, r.Message, strings.ReplaceAll(text.String(), d.p.w.dir, "")) })
	return nil
}

func (d diary) WithAttrs([]slog.Attr) slog.Handler { return d }

func (d diary) WithGroup(string) slog.Handler { return d }
