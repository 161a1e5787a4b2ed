package database

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/proof"
	"github.com/solevip/solevip/internal/problem"
)

func (k *Keeper) look(ctx context.Context) State {
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	serial, began := k.looks.Add(1), k.o.Clock()
	k.mu.Lock()
	g := k.standing
	k.mu.Unlock()
	s := k.o.Server.Look(ctx)
	s.Problems = problemsIn(s, k.o.Group)
	var read reading
	if k.prover != nil && s.Up && !s.Writable && g.Data.Writer != "" && g.Data.Writer != g.Self && !g.Data.IsDetached() {
		read = k.read(ctx, k.prover, g)
		s.Lag = g.lag(s, read)
	}
	if ctx.Err() != nil && errors.Is(context.Cause(ctx), context.Canceled) {
		return s // the end of this process says nothing about the server
	}
	kill, replication := k.killCommand(s), g.replication(s, read)
	stop := k.stopped() // after the look: a stop is noted before the server ends
	now := k.o.Clock()  // never with the lock: who stops a process there would stop all of it
	k.mu.Lock()
	was, yielded := k.report, k.yield.why
	if serial > k.reported { // a slow look may be overtaken
		k.report.State, k.report.Stop, k.report.At, k.reported = s, stop, now, serial
		k.lookedAt, k.vitals.asked, k.replication = g.Data.Serial, began, replication
		k.vitals.look(now, s)
		k.noteProof(now, s, read)
		k.waits.note(now, s, k.beating.underWay(now))
		since(&k.memory.down, now, !s.Up)
		if k.kill = kill; k.onlyMissesLooks(now) { // only the life in which it completes lets it open
			k.report.Life = k.vitals.answered.Life
		}
		k.noteBreach(now)
		k.weigh(now)
	}
	is := k.report
	news := was.At == 0 || is.Life != was.Life || is.Up != was.Up || is.Writable != was.Writable || is.Stop != was.Stop || k.yield.why != yielded
	k.mu.Unlock()
	if s.Up {
		k.answered.send()
	}
	if news {
		k.o.Changed()
	}
	k.announce()
	return s
}

// problemsIn are the problems with their commands for a group, and with a full disk in place of one
// that is nearly full. The server may keep its own list, so that stays as it is.
func problemsIn(s State, group string) (out []Problem) {
	for _, p := range s.Problems {
		if p.Code != problem.DiskLow || s.FullDisk == "" {
			out = append(out, dbstate.ForGroup(p, group))
		}
	}
	if s.FullDisk != "" {
		out = append(out, Problem{Code: problem.DiskFull, Text: "the disk of " + s.FullDisk + " is full", Remedy: proof.MakeRoom, Warns: true})
	}
	return out
}

// busyLooks is how many looks in a row a server may miss that is only busy.
const busyLooks = 10

// lookPatiently repeats a look that gets no answer. A dead server costs no time: those looks fail
// at once.
func (k *Keeper) lookPatiently(ctx context.Context) State {
	s := k.look(ctx)
	for tries := 1; !s.Up && tries < busyLooks && !k.yields() && ctx.Err() == nil; tries++ {
		s = k.look(ctx)
	}
	return s
}

// noteProof takes what a look adds to the proof. It is called with the lock.
func (k *Keeper) noteProof(now time.Duration, s State, read reading) {
	k.copyID = cmp.Or(s.Copy, k.copyID)
	k.report.made.note(s.Copy)
	k.reading.update(now, read)
	if s.Replay.Blocked != "" {
		k.blockedAt = now
	}
	k.noteGap(now, s)
	if k.lacking.outdated(s, k.standing.Data.Serial) {
		k.lacking = lacking{}
	}
	k.noteUnanswered(now, s)
	if !s.Up && k.memory.down != 0 { // not one missed look; a snapshot brings the same life back
		k.beating.life = ""
	}
	if k.standing.Data.IsDetached() { // the data are the operator's matter now
		k.beating.committed = arbiter.Heartbeat{}
	}
	if k.report.Stop.Ordered && k.standing.Data.Writer == k.standing.Self {
		k.beating.committed.Last = true
	}
}

// noteUnanswered decides whether a late heartbeat is the partner's fault. A lock or a queue may
// stand behind a commit that waits for the partner; then no commit ends. It is called with the lock.
func (k *Keeper) noteUnanswered(now time.Duration, s State) {
	switch b, on := &k.beating, s.Stall.On; {
	case !s.Waits:
		b.unanswered = false
	case k.prover == nil || b.underWay(now) <= slowHeartbeat && !b.fails():
	case on == OnPartner:
		b.unanswered = true
	case on == OnStorage || now-k.vitals.ended <= slowHeartbeat:
		b.unanswered = false
	case on != OnUnknown || s.Waiting > 0:
		b.unanswered = s.Waiting > 0
	}
}

// noteBreach remembers that the partner may lack writes, in case the server ends before the ledger
// knows. It is called with the lock.
func (k *Keeper) noteBreach(now time.Duration) {
	switch g := k.standing; {
	case !g.undecided():
		k.breached = false
	case k.report.Writable && k.writes():
		k.breached = proof.Judge(g.pair(k.facts(now), g.Data.Partner)).Level == proof.Broken
	}
}

// killCommand is how a human ends a server that runs and doesn't answer, or "".
func (k *Keeper) killCommand(s State) string {
	if server, can := k.o.Server.(Killable); can && !s.Up && s.Process == ProcessRuns {
		return server.KillCommand()
	}
	return ""
}

func (k *Keeper) stopped() Stop {
	if server, can := k.o.Server.(Stoppable); can {
		return server.Stopped()
	}
	return Stop{}
}
