package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/proof"
)

// made is a copy that solevip has made, until the ledger trusts it.
type made struct {
	is   bool
	seen uint64 // [arbiter.Data.Distrusts] when it began
	id   string // as of the first look that showed one
}

// note takes the id that a look showed. Files that somebody puts in the copy's place are not solevip's.
func (m *made) note(id string) {
	m.id = cmp.Or(m.id, id)
	m.is = m.is && (id == "" || id == m.id)
}

// lacking is why a server was not opened. It lasts while the data and the ledger's record stay.
type lacking struct {
	why        string
	life, copy string
	serial     uint64
}

// trust is the command about this node's own copy. An empty id takes the trust away.
func (k *Keeper) trust(g Standing, id string, seen uint64) arbiter.Trust {
	var members []string
	for _, m := range g.Members {
		members = append(members, m.Node)
	}
	return arbiter.Trust{Node: g.Self, Group: cmp.Or(g.Group, k.o.Group), Copy: id, Seen: seen, Members: strings.Join(members, " ")}
}

// unlisted reports whether this node's copy is to be trusted, and the ledger lacks its id.
func (g Standing) unlisted(r Report, serves bool) bool {
	listed := g.Data.CopyOf(g.Self)
	switch {
	case !g.KnowsCopies || g.Sealed || r.Copy == "" || listed == r.Copy:
		return false
	case g.Data.Writer == g.Self:
		return serves && r.Writable && r.own.Beating
	}
	return r.made.is || listed == arbiter.AnyCopy && r.Connected && !r.own.Gap
}

// enrol has the ledger list this node's copy by its id.
func (k *Keeper) enrol(ctx context.Context) error {
	k.mu.Lock()
	g, id, made := k.standing, k.report.Copy, k.report.made
	k.mu.Unlock()
	if id == "" || !g.KnowsCopies {
		return nil
	}
	seen := g.Data.Distrusts
	if made.is {
		seen = made.seen
	}
	err := k.o.Agree(ctx, k.trust(g, id, seen))
	if err == nil || arbiter.RefusedAs(err) != "" {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.report.made.is = false
	}
	return err
}

// mustDistrust reports whether the ledger trusts a copy that may have missed writes: the others if
// this node writes, and otherwise its own. It would also trust a copy that is being made, unless
// [arbiter.Data.Distrusts] has grown since the gap was seen.
func (g Standing) mustDistrust(seen uint64) bool {
	if g.Data.Writer == g.Self {
		return g.Data.TrustsReplica() || g.Data.Distrusts == seen
	}
	return g.Data.CopyOf(g.Self) != ""
}

// noteGap remembers that writes were left out, until the ledger knows: the cause may be gone by then.
// A writer also remembers it while it lasts, so that no copy begins. It is called with the lock.
func (k *Keeper) noteGap(now time.Duration, s State) {
	g := k.standing
	if k.recalled != "" && g.Data.Writer != "" {
		k.miss(k.recalled)
		k.recalled = ""
	}
	why := dbstate.FirstProblem(s, func(p Problem) bool { return p.Gap })
	writer := g.Data.Writer == g.Self
	lasts := writer && s.Writable && (why != "" || k.beating.unlogged != 0 && now-k.beating.unlogged <= proof.Fresh)
	switch {
	case g.Data.Writer == "" || g.Data.IsDetached() || g.KnowsCopies && !lasts && !g.mustDistrust(k.missedAt):
		k.missed = ""
	case why != "" && s.Writable == writer: // a closed writer has committed nothing
		k.miss(why)
	}
}

// miss notes why writes may have been left out. It is called with the lock.
func (k *Keeper) miss(why string) {
	if k.missed == "" {
		k.missedAt = k.standing.Data.Distrusts
	}
	if k.missed = why; k.standing.Data.Writer == k.standing.Self {
		k.gap.note()
	}
}

// Missed says why a copy may have missed writes while the ledger doesn't know that, or is "". A sealed
// ledger never learns it, so the caller keeps it for [Keeper.Recall] in the next process.
func (k *Keeper) Missed() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return cmp.Or(k.missed, k.recalled)
}

// Recall takes what [Keeper.Missed] said in an earlier process.
func (k *Keeper) Recall(missed string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.recalled = missed
}

// Vouch has the ledger trust the copy that this node has, on an operator's word.
func (k *Keeper) Vouch(ctx context.Context) error {
	if err := k.take(ctx); err != nil {
		return err
	}
	defer k.give()
	s := k.look(ctx)
	k.mu.Lock()
	g, extra := k.standing, k.report.Extra
	k.mu.Unlock()
	writer, _ := g.member(g.Data.Writer)
	switch gap := dbstate.FirstProblem(s, func(p Problem) bool { return p.Gap }); {
	case g.Data.Writer == "" || g.Data.Writer == g.Self:
		return fmt.Errorf("%s is not a replica", g.Self)
	case gap != "":
		return errors.New(gap)
	case extra != nil:
		return extra
	case !s.Up || s.Source != writer.Address || !s.Connected:
		return fmt.Errorf("the database server is not replicating from %s", writer.Node)
	}
	if err := g.whyNoCopy(); err != nil {
		return err
	}
	return k.enrol(ctx)
}

// whyNoCopy says why no copy of the writer's data could be trusted now.
func (g Standing) whyNoCopy() error {
	switch writer := g.side(g.Data.Writer); {
	case g.Sealed:
		return fmt.Errorf("%w, so no replica can be rebuilt: restart the daemons on the new ledger first", arbiter.ErrSealed)
	case writer.Lacks != "":
		return fmt.Errorf("%s; this node's data may be the only complete copy", writer.Lacks)
	case writer.Up && !writer.Open && !writer.Trusted && g.Data.Epoch > 0: // it judges them only when it tries to open
		return fmt.Errorf("the data on %s were replaced or restored, and that server has not been promoted since; this node's data may be the only complete copy", writer.Node)
	case writer.Gap && writer.Open:
		return fmt.Errorf("%s: %s; a rebuilt replica would miss writes unnoticed", writer.Node, writer.Breaks)
	}
	return nil
}

// lacksHeartbeat says how a server's row falls short of the newest committed heartbeat, or "".
func (g Standing) lacksHeartbeat(row Heartbeat) string {
	switch h := g.Heartbeat; {
	case !g.KnowsCopies || h.Number == 0:
		return ""
	case row.Data != h.Data:
		return fmt.Sprintf("the data on %s are empty, or belong to a different database cluster", g.Self)
	case row.Number < h.Number:
		return fmt.Sprintf("the data on %s are missing about %d s of committed writes", g.Self, h.Number-row.Number)
	}
	return ""
}

// lacks says why a server that has applied everything may lack acknowledged writes, or "". A
// heartbeat reaches the ledger a second late, so other files than those that committed it prove
// nothing, unless the server was stopped in order after it.
func (g Standing) lacks(row Heartbeat, id string) string {
	if partner := g.side(g.Data.Partner); partner.Serial == g.Data.Serial && partner.Data == g.Heartbeat.Data && partner.Applied > g.Heartbeat.Number {
		g.Heartbeat.Number, g.Heartbeat.Last = partner.Applied, false
	}
	switch moved := g.Data.Writer == g.Self && g.Heartbeat.Last; {
	case g.Data.Epoch == 0: // an operator has just named these data
		return ""
	case g.lacksHeartbeat(row) != "":
		return g.lacksHeartbeat(row)
	case id != "" && !g.Data.Trusts(g.Self, id) && !moved:
		return fmt.Sprintf("the data on %s were replaced or restored, and may be missing the last writes", g.Self)
	}
	return ""
}

// verify refuses to open a server that may lack acknowledged writes.
func (k *Keeper) verify(ctx context.Context, s State) error {
	if k.prover == nil {
		return nil
	}
	row, err := k.prover.LastHeartbeat(ctx)
	if err != nil {
		return fmt.Errorf("last heartbeat: %w", err)
	}
	if s.Copy == "" {
		s.Copy = k.look(ctx).Copy
	}
	k.mu.Lock()
	g, missed := k.standing, k.missed
	k.mu.Unlock()
	if missed != "" && g.Data.Writer != g.Self {
		return k.refuse(s, g.Self+": "+missed)
	}
	if why := g.lacks(row, s.Copy); why != "" {
		return k.refuse(s, why)
	}
	return nil
}

// refuse notes why a server must stay closed, and returns that as an error.
func (k *Keeper) refuse(s State, why string) error {
	if !s.Up {
		return errors.New("the database server is not responding")
	}
	k.mu.Lock()
	k.lacking = lacking{why: why, life: s.Life, copy: s.Copy, serial: k.standing.Data.Serial}
	k.mu.Unlock()
	k.announce()
	k.again()
	return errors.New(why)
}

// outdated reports whether the server deserves another try.
func (l lacking) outdated(s State, serial uint64) bool {
	return serial != l.serial || s.Up && (s.Life != l.life || s.Copy != l.copy)
}
