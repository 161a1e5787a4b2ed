package database

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/proof"
)

func (k *Keeper) look(ctx context.Context) State {
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	serial := k.looks.Add(1)
	k.mu.Lock()
	g := k.standing
	k.mu.Unlock()
	s := k.o.Server.Look(ctx)
	s.Problems = s.problemsIn(k.o.Group)
	var read reading
	if k.prover != nil && s.Up && !s.Writable && g.Data.Writer != "" && g.Data.Writer != g.Self && !g.Data.IsDetached() {
		read = k.read(ctx, k.prover, g)
		s.Lag = g.lag(s, read)
	}
	if ctx.Err() != nil && errors.Is(context.Cause(ctx), context.Canceled) {
		return s // the end of this process says nothing about the server
	}
	stop := k.stopped() // after the look: a stop is noted before the server ends
	now := k.o.Clock()  // never with the lock: who stops a process there would stop all of it
	k.mu.Lock()
	news := k.report.At == 0 || s.Life != k.report.Life || s.Up != k.report.Up || s.Writable != k.report.Writable || stop != k.report.Stop
	if serial > k.reported { // a slow look may be overtaken
		k.report.State, k.report.Stop, k.report.At, k.reported = s, stop, now, serial
		k.lookedAt = g.Data.Serial
		k.noteProof(now, s, read)
		k.waits.note(now, s, k.beating.underWay(now))
		since(&k.memory.down, now, !s.Up)
	}
	k.mu.Unlock()
	if news {
		k.o.Changed()
	}
	k.announce()
	return s
}

// problemsIn are the problems with their commands for a group, and with a full disk in place of one
// that is nearly full. The server may keep its own list, so that stays as it is.
func (s State) problemsIn(group string) (out []Problem) {
	for _, p := range s.Problems {
		if p.Code != problem.DiskLow || s.FullDisk == "" {
			out = append(out, p.of(group))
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
	for tries := 1; !s.Up && tries < busyLooks && ctx.Err() == nil; tries++ {
		s = k.look(ctx)
	}
	return s
}

// noteProof takes what a look adds to the proof. It is called with the lock.
func (k *Keeper) noteProof(now time.Duration, s State, read reading) {
	k.copyID = cmp.Or(s.Copy, k.copyID)
	k.report.made.note(s.Copy)
	k.reading.update(now, read)
	k.noteGap(now, s)
	if k.lacking.outdated(s, k.standing.Data.Serial) {
		k.lacking = lacking{}
	}
	switch b := &k.beating; {
	case !s.Waits:
		b.unanswered = false
	case k.prover != nil && s.Waiting > 0 && b.underWay(now) > proof.Fresh-proof.Every:
		b.unanswered = true
	}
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

func (k *Keeper) stopped() Stop {
	if server, can := k.o.Server.(Stoppable); can {
		return server.Stopped()
	}
	return Stop{}
}
