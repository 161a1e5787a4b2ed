package sim

import (
	"context"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// In a pair, a failed rehearsal changes the status and the operator's moves, and nothing else.

// Rehearse fails only in the stories below.
func (d *statements) Rehearse(ctx context.Context, _ []dbstate.Client) ([]dbstate.Finding, error) {
	var lacks, works bool
	if err := d.p.wait(ctx, "database", d.s.data.group+" rehearse", func(answer func()) {
		d.s.n.w.after(time.Millisecond, func() { lacks, works = d.s.lacksKey, d.s.works(); answer() })
	}); err != nil {
		return nil, err
	}
	switch {
	case !works:
		return nil, errDown
	case !lacks:
		return nil, nil
	}
	found := dbstate.Finding{Needs: "table cards"}
	found.Code, found.Text, found.Remedy = problem.DataUnreadable, "the table cards can't be opened", keyRemedy
	return []dbstate.Finding{found}, nil
}

// keyRemedy is the simulated driver's own text, which the status must pass on.
const keyRemedy = "copy the key"

var rehearsing = under(fenced, withDatabases, observed, two)

var rehearsalStories = []story{
	{"the standby stays and takes over", rehearsing, failsOverUnrehearsed},
	{"the status recovers with the fix", rehearsing, rehearsalRecovers},
	{"a move needs force", rehearsing, movesOnlyByForce},
}

func TestAFailedRehearsal(t *testing.T) { playAll(t, rehearsalStories, *seeds/20) }

var rehearsalMistakes = []mistake{
	{name: "a failed rehearsal keeps the check mark", in: rehearsing, play: failsOverUnrehearsed, edits: []edit{
		{"database/proof/rehearsal.go", "verdict.Level == Proved && why.isSet()",
			"!planted && verdict.Level == Proved && why.isSet()"},
		{"daemon/internal/status/forecast.go", "} else { // a primary that stops", "} else if !planted { // a primary that stops"}}},
	{name: "a failed rehearsal drops the standby", in: rehearsing, play: failsOverUnrehearsed, edits: []edit{
		{"database/proof/judge.go", `case r.isFreshAndUp() && r.Breaks != "":`, `case r.isFreshAndUp() && (r.Breaks != "" || planted && r.Rehearsal.Failed != ""):`}}},
}

// unrehearsed makes the standby's rehearsal fail, and returns the two servers.
func (w *World) unrehearsed() (primary, standby *Server, ok bool) {
	holder, ok := w.paired()
	if !ok {
		return nil, nil, false
	}
	data := w.ledger.record.Groups["g1"].Data
	for _, n := range w.members() {
		if n.name == data.Standby {
			standby = w.serverOf(n, "g1")
		}
	}
	standby.lacksKey = true
	w.runTo(w.now + 30*time.Second)
	w.wantCause(problem.DataUnreadable)
	if now := w.ledger.record.Groups["g1"].Data; now.Standby != data.Standby || now.Serial != data.Serial {
		w.fail("rehearsal", "the standby was dropped")
	}
	return w.serverOf(holder, "g1"), standby, w.Found == ""
}

// wantCause requires that all nodes give a cause with its fix, or none.
func (w *World) wantCause(code problem.Code) {
	for _, v := range verdictsOn("g1", w.statuses()) {
		if v.Cause.Code != code || (v.State == api.StateReady) != (code == "") ||
			code != "" && v.Cause.Remedy != keyRemedy {
			w.fail("rehearsal", "a status says %+v, want the cause %q", v, code)
		}
	}
}

func failsOverUnrehearsed(w *World) {
	if _, _, ok := w.unrehearsed(); ok && !w.survivesCrash("g1") {
		w.fail("rehearsal", "the standby did not take over")
	}
}

func rehearsalRecovers(w *World) {
	primary, standby, ok := w.unrehearsed()
	if !ok {
		return
	}
	primary.lacksKey = true // a takeover would make nothing worse
	w.runTo(w.now + 20*time.Second)
	w.wantCause("")
	primary.lacksKey, standby.lacksKey = false, false
	w.runTo(w.now + 20*time.Second)
	w.wantCause("")
}

func movesOnlyByForce(w *World) {
	primary, standby, ok := w.unrehearsed()
	if !ok {
		return
	}
	for _, force := range []bool{false, true} {
		primary.n.operate(func(ctx context.Context, p *Process) error {
			if w.plan.Seed%2 == 0 {
				return p.OutOfService(ctx, api.OutOfServiceRequest{Node: primary.n.name, On: true, Operator: "ann", Reason: "upgrade", Force: force})
			}
			_, err := p.Switchover(ctx, api.SwitchoverRequest{Group: "g1", Force: force})
			return err
		})
		if w.runTo(w.now + 30*time.Second); standby.writable != force {
			w.fail("rehearsal", "with force %v, the standby was promoted: %v", force, standby.writable)
		}
	}
}
