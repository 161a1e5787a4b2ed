package autottl

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/problem"
)

// Follower keeps a node's note up to date, and reloads the daemon when the note gives another ttl.
type Follower struct {
	conf     config.Config
	stateDir string
	here     arbiter.Platform
	log      *slog.Logger

	note    Note // as it is on the disk
	unsaved bool // the last write of the note failed
	wanted  time.Duration
	turn    turn

	agreedAt time.Duration // when all running nodes last had this node's ttl
	differs  atomic.Pointer[problem.Problem]
}

// differTime is longer than a change of the ttl takes.
const differTime = 3 * time.Minute

// Start returns a node's configuration with the ttl that its note gives, and the follower for that
// daemon. Call it before the ledger is opened, or a new node would look like an upgraded one.
func Start(c config.Config, node, stateDir string, here arbiter.Platform, log *slog.Logger) (config.Config, *Follower) {
	note, found := ReadNote(stateDir)
	c = config.WithDefaultTTL(c, note.TTL(c, here))
	f := &Follower{
		conf: c, stateDir: stateDir, here: here, log: log, note: note, wanted: c.Timing.TTL,
		turn: turn{self: node, ttl: c.Timing.TTL, pulses: claim.Pulses{}},
	}
	for _, n := range c.Cluster.Nodes {
		f.turn.nodes = append(f.turn.nodes, n.Name)
	}
	if !found && c.Protected() {
		f.save(note)
	}
	return c, f
}

// Follow reads records until their channel is closed.
func (f *Follower) Follow(ctx context.Context, records <-chan arbiter.Record, reload func(context.Context)) {
	began := time.Now()
	for r := range records {
		now := time.Since(began)
		if next := f.note.updated(r); !next.equal(f.note) {
			f.save(next)
		}
		if f.turn.step(now, r, f.wanted) {
			f.log.Info("reloading solevip, because the default ttl of this cluster has changed",
				"ttl", f.turn.ttl, "new_ttl", f.wanted)
			reload(ctx)
		}
		f.compare(now, r)
	}
}

// save writes a note. Only a saved note causes a reload, because the next process goes by that.
func (f *Follower) save(n Note) {
	if err := n.write(f.stateDir); err != nil {
		if !f.unsaved {
			f.log.Warn("can't record which nodes are virtual machines; make room in the state directory", "error", err)
		}
		f.unsaved = true
		return
	}
	if f.note, f.unsaved = n, false; n.decides(f.conf) {
		f.wanted = n.TTL(f.conf, f.here)
	}
}

// compare looks for a node that keeps another ttl. The nodes' summaries of their files don't show that,
// because an omitted ttl appears there as the short default.
func (f *Follower) compare(now time.Duration, r arbiter.Record) {
	self := f.turn.self
	for _, node := range f.turn.nodes {
		n := r.Nodes[node]
		if !f.turn.renews(now, node) || n.TTL() == f.turn.ttl || n.Shared != r.Nodes[self].Shared {
			continue
		}
		if now >= f.agreedAt+differTime {
			what := fmt.Sprintf("ledger.ttl is %v on %s and %v on %s", f.turn.ttl, self, n.TTL(), node)
			f.differs.Store(new(problem.NewFilesDiffer(problem.FileDoubtful, "", what)))
		}
		return
	}
	f.agreedAt = now
	f.differs.Store(nil)
}

// Problems reports a node that keeps another ttl than this one. Any goroutine may call it.
func (f *Follower) Problems() []problem.Problem {
	if p := f.differs.Load(); p != nil {
		return []problem.Problem{*p}
	}
	return nil
}
