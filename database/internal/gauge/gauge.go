// Package gauge measures how a copy or a rewind advances: its phase, its bytes, their rate and the
// time that is left. It also ends work that has stopped advancing. A gauge travels in a context, and
// without one each call does nothing. The package knows no kind of server.
package gauge

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
)

// Reading is how the work stands. A number that isn't known is zero.
type Reading struct {
	Phase string // in words for people; "" while nothing is under way
	// Bytes are done of Total, which is an estimate. Rate is in bytes a second.
	Bytes, Total, Rate uint64
	Left               time.Duration // of this phase
}

// Gauge follows one piece of work at a time. The zero Gauge is ready.
type Gauge struct {
	mu    sync.Mutex
	phase phase
	done  uint64
	moved time.Time // when the work last advanced
	marks []mark    // oldest first; the rate is measured from the first
}

type phase struct {
	name    string
	total   uint64
	bytes   bool // the unit of total
	endless bool // no advance can be seen, so silence doesn't end it
}

type mark struct {
	at   time.Time
	done uint64
}

// window is how far back the rate looks.
const window = 30 * time.Second

type gaugeKey struct{}

// With returns a context whose work is reported to a gauge.
func With(ctx context.Context, g *Gauge) context.Context {
	return context.WithValue(ctx, gaugeKey{}, g)
}

func of(ctx context.Context) *Gauge {
	g, _ := ctx.Value(gaugeKey{}).(*Gauge)
	return g
}

func (g *Gauge) change(do func()) {
	if g != nil {
		g.mu.Lock()
		defer g.mu.Unlock()
		do()
	}
}

func (g *Gauge) begin(p phase) {
	g.change(func() {
		g.phase, g.done, g.moved = p, 0, time.Now()
		g.marks = []mark{{at: g.moved}}
	})
}

// Clear says that the work has ended.
func (g *Gauge) Clear() { g.begin(phase{}) }

// Wait begins a phase whose advance can't be seen from here, so it has no limit.
func Wait(ctx context.Context, name string) { of(ctx).begin(phase{name: name, endless: true}) }

// Work begins a phase without bytes. [Alive] says that it advances.
func Work(ctx context.Context, name string) { of(ctx).begin(phase{name: name}) }

// Count begins a phase in which about so many bytes flow; 0 if that isn't known.
func Count(ctx context.Context, name string, total uint64) {
	of(ctx).begin(phase{name: name, total: total, bytes: true})
}

// Steps begins a phase that counts something other than bytes. Only its time left is shown.
func Steps(ctx context.Context, name string, total uint64) {
	of(ctx).begin(phase{name: name, total: total})
}

// Alive says that the work has advanced.
func Alive(ctx context.Context) {
	g := of(ctx)
	g.change(func() { g.moved = time.Now() })
}

// Reach says how much of the phase is done.
func Reach(ctx context.Context, done uint64) {
	g := of(ctx)
	g.change(func() { g.reach(done) })
}

func (g *Gauge) reach(done uint64) {
	if done <= g.done || len(g.marks) == 0 {
		return
	}
	g.done, g.moved = done, time.Now()
	if g.moved.Sub(g.marks[len(g.marks)-1].at) >= time.Second {
		g.marks = append(g.marks, mark{g.moved, done})
	}
	for len(g.marks) > 2 && g.moved.Sub(g.marks[1].at) >= window {
		g.marks = g.marks[1:]
	}
}

// Reader counts what is read, in a phase that begins with the first byte.
func Reader(ctx context.Context, from io.Reader, name string, total uint64) io.Reader {
	return &reader{g: of(ctx), from: from, phase: phase{name: name, total: total, bytes: true}}
}

type reader struct {
	g     *Gauge
	from  io.Reader
	phase phase
	read  uint64
}

func (r *reader) Read(b []byte) (int, error) {
	n, err := r.from.Read(b)
	if n > 0 && r.read == 0 {
		r.g.begin(r.phase)
	}
	if r.read += uint64(n); n > 0 {
		r.g.change(func() { r.g.reach(r.read) })
	}
	return n, err
}

// Read says how the work stands now.
func (g *Gauge) Read() Reading {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.phase.name == "" {
		return Reading{}
	}
	var rate float64
	if since := time.Since(g.marks[0].at); since >= time.Second && time.Since(g.moved) < window {
		rate = float64(g.done-g.marks[0].done) / since.Seconds()
	}
	r := Reading{Phase: g.phase.name}
	if rate > 0 && g.phase.total > g.done {
		const longest = 1e9 // seconds; a Duration holds no more than nine times that
		r.Left = time.Duration(min(float64(g.phase.total-g.done)/rate+1, longest)) * time.Second
	}
	if g.phase.bytes {
		r.Bytes, r.Rate = g.done, uint64(rate)
	}
	if g.phase.bytes && g.phase.total > 0 {
		r.Total = max(g.phase.total, g.done)
	}
	return r
}

// Watch takes each change of a sign of life for an advance, until stop is called. It asks every
// second, and less often if asking takes long.
func Watch(ctx context.Context, sign func() uint64) (stop func()) {
	if of(ctx) == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		var last uint64
		for pause := time.Second; sleep.For(ctx, pause); {
			began := time.Now()
			if now := sign(); now != last {
				last = now
				Alive(ctx)
			}
			pause = min(max(time.Second, 5*time.Since(began)), 5*time.Second)
		}
	})
	return func() { cancel(); watching.Wait() }
}
