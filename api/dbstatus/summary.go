package dbstatus

import (
	"fmt"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// Headline is the first line of db status: the verdict, and a summary. A daemon of an older
// release gives no verdict.
func Headline(g api.Group) string {
	verdict, summary := problem.Reword(g.Headline()), summarize(g)
	switch {
	case g.Verdict.State == "":
		return g.Name + ": " + summary
	case summary == "":
		return verdict
	case g.Verdict.State == api.StateReady && g.HasStandby() && g.Database.DetachedBy == "":
		d := g.Database
		return fmt.Sprintf("%s (%s writes; %s has every acknowledged write)", verdict, d.Primary, d.Standby)
	case g.Verdict.State == api.StateNoFailover && g.Database.Standby == "" && g.Database.DetachedBy == "":
		return verdict + " (" + summary + "); no standby confirms its commits" // explains "alone"
	}
	return verdict + " (" + summary + ")"
}

// Caption stands above the table of members in the status and on the page. It is "" if the roles
// are unknown.
func Caption(g api.Group) string {
	d := g.Database
	switch summary := summarize(g); {
	case d.Standby == "" && d.Spare != "" && g.Verdict.UpOn != "":
		return d.Primary + " is the primary, and " + d.Spare + " is becoming the synchronous standby"
	case summary == "" || g.Verdict.State == "" || d.DetachedBy != "":
		return summary
	case takingOver(g):
		return "clients can't write until " + d.Primary + " has taken over"
	case g.Verdict.State == api.StateDown:
		return "clients can't write; the last primary was " + d.Primary
	case d.Standby == "":
		return d.Primary + " is the primary, and has no synchronous standby"
	}
	return d.Primary + " is the primary, and " + d.Standby + " is the synchronous standby"
}

// summarize says which members have the writes, without the verdict's cause. It is "" if that is
// unknown. Scripts look for these phrases, so they must not change.
func summarize(g api.Group) string {
	d, state := g.Database, g.Verdict.State
	switch {
	case state == "":
		return g.Data()
	case d.Primary == "" || state == api.StateUnknown:
		return ""
	case state == api.StateReady || d.DetachedBy != "":
		return g.Data()
	case takingOver(g):
		return "nobody writes"
	case state == api.StateDown:
		return fmt.Sprintf("nobody writes; %s wrote last", d.Primary)
	case g.Failsafe && !d.NoWrites.IsZero(): // only the holder sees its server
		return ""
	case d.Standby == "" && d.Synchronous && d.Spare != "": // a replacement: no commit exists only once
		return ""
	case d.Standby == "":
		return d.Primary + " writes, alone"
	case slices.ContainsFunc(d.Nodes, func(n api.DatabaseNode) bool { return n.Node == d.Standby && n.Complete }):
		return fmt.Sprintf("%s writes; %s has every acknowledged write", d.Primary, d.Standby)
	}
	return d.Primary + " writes"
}

// takingOver reports whether the node that the ledger names as the primary is not promoted yet. The
// ledger names it before the promotion, so it may never have written.
func takingOver(g api.Group) bool {
	cause := g.Verdict.Cause
	return cause.Code == problem.UnderWay && !g.Held && cause.Node == g.Holder && g.Holder == g.Database.Primary && (g.Next == "" || g.Next == g.Holder)
}
