package alert

import (
	"cmp"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/problem"
)

// DangerLog logs when a danger to a group begins and when it ends. The zero value is ready.
type DangerLog struct {
	found dangers // by the last update
	open  dangers // logged, and without an all-clear so far
	// notices has the number of the last notice that each group's keeper gave.
	notices map[string]uint64
}

// Update compares the groups' dangers with those of the last call. n gets an alarm for new dangers
// that have no notification of their own. A group without a Server comes with only Name, Config,
// Machine, Conflicts and Unreachable. It reports whether any danger has begun or ended.
func (l *DangerLog) Update(
	cl *snapshot.Cluster, groups iter.Seq[*snapshot.Group], log *slog.Logger, n *Notifier,
) (changed bool) {
	found := findDangers(cl, func(yield func(*snapshot.Group) bool) {
		for g := range groups {
			if l.passNotice(g, n); !yield(g) {
				return
			}
		}
	})
	changed = !maps.Equal(found, l.found)
	l.found, l.open = found, found.report(l.open, log, n)
	return changed
}

// passNotice sends a keeper's news of an automatic rebuild, once.
func (l *DangerLog) passNotice(g *snapshot.Group, n *Notifier) {
	if g.Server == nil || g.Server.Report.Notice.Number == l.notices[g.Name] {
		return
	}
	if l.notices == nil {
		l.notices = map[string]uint64{}
	}
	notice := g.Server.Report.Notice
	l.notices[g.Name] = notice.Number
	if n != nil {
		n.send(n.events.Rebuild(time.Now(), g.Name, string(notice.Outcome), notice.Text))
	}
}

// unprotected returns why a group was unprotected at the last update, in the order of the nodes.
func (l *DangerLog) unprotected(group string, nodes []snapshot.Node) (reasons []string) {
	for _, n := range nodes {
		if why, is := l.open[danger{group, unprotectedKind, n.Name}]; is {
			reasons = append(reasons, why)
		}
	}
	return reasons
}

// These two kinds prevent a failover; see [status.UnprotectedFrom] and [status.Blocked].
const unprotectedKind, blockedKind = "unprotected", "blocked"

// contestedKind is an address conflict.
const contestedKind = "contested"

// unreachableKind is an address that is up, but that clients can't reach.
const unreachableKind = "unreachable for clients"

// databaseKind is a danger to the data behind a group.
const databaseKind = "at risk of downtime or data loss"

// replicaKind is a problem of a [status.FurtherReplica]. It is logged, but raises no alarm.
const replicaKind = "missing a healthy asynchronous replica"

// strainedKind is a database server that turns clients away or keeps them waiting, and loses
// nothing.
const strainedKind = "refusing or delaying clients"

// lockedOutKind is a database server that rejects solevip's login, and may well serve its clients.
const lockedOutKind = "refusing solevip's database login"

// serverDownKind is a database server on this node that doesn't answer.
const serverDownKind = "without its database server"

// unprovedKind is a database that has no partner, or whose server on this node is restarting. That
// is part of every move, so it is not logged. It only holds the all-clear back.
const unprovedKind = "not proved safe"

// danger is one kind of threat to a group, and the node or address that causes it. Without such a
// cause, node is the reason's text.
type danger struct{ group, kind, node string }

// dangers maps each danger to its reason.
type dangers map[danger]string

// findDangers returns the dangers of all groups.
func findDangers(cl *snapshot.Cluster, groups iter.Seq[*snapshot.Group]) dangers {
	out := dangers{}
	for g := range groups {
		for _, n := range cl.Nodes {
			if why := status.UnprotectedFrom(cl, g, n.Name); !why.IsZero() {
				out[danger{g.Name, unprotectedKind, n.Name}] = why.String()
			}
		}
		entry := cl.Entry(g)
		if why := status.Blocked(cl, entry); !why.IsZero() {
			out[danger{g.Name, blockedKind, entry.Suspect.Node}] = why.String()
		}
		for _, s := range g.Conflicts {
			out[danger{g.Name, contestedKind, s.Address}] = status.Conflict(cl, g, s).String()
		}
		for _, why := range problem.Texts(g.Unreachable) {
			out[danger{g.Name, unreachableKind, why}] = why
		}
		if g.Server != nil {
			databaseDangers(cl, g, g.Server.Report, out)
		}
	}
	return out
}

// databaseDangers adds the dangers of this node's server. A server that doesn't answer takes no
// writes, so it loses none.
func databaseDangers(cl *snapshot.Cluster, g *snapshot.Group, r database.Report, out dangers) {
	name := g.LedgerName
	in := cl.Record.Groups[name]
	standby, _ := cl.Record.Nodes[in.Data.Standby].Server(name)
	if !in.Writes() || !cl.Record.Current(in.Holder) ||
		cl.Record.MayWrite(name, in.Data.Standby, standby.RunID) != nil {
		out[danger{g.Name, unprovedKind, ""}] = ""
	}
	kind := databaseKind
	var warnings []string
	differs := false // then the primary may be the damaged one, whichever replica has noticed it
	for _, p := range status.DatabaseWarnings(cl, g, r) {
		differs = differs || p.Code == problem.DataDiffer
		if p.Code == problem.DurabilityWaived { // somebody has chosen that, so the status is enough
			continue
		}
		if p.Code == problem.LoginsRefused {
			out[danger{g.Name, lockedOutKind, p.String()}] = p.String()
		} else if p.Code.Row().Severity == problem.Degraded {
			out[danger{g.Name, strainedKind, p.String()}] = p.String()
		} else {
			warnings = append(warnings, p.String())
		}
	}
	switch {
	case r.At == 0 || !in.Data.Known(): // db init may restart the server
	case !r.Up && in.Data.Primary != cl.Self && status.ExpectedAway(cl) == cl.Self:
		kind = unprovedKind // an update may take its time, until the drain is stuck
	case status.ServerIsDown(cl, g, r):
		kind = serverDownKind
	case !r.Up || r.Stop.Ordered:
		kind = unprovedKind
	case !r.Source.IsValid() && r.Failed == "" && r.Errant == nil && in.Data.Primary != cl.Self && in.Data.Standby != cl.Self:
		kind = unprovedKind // nobody depends on it, and its first attempt to follow shows what it lacks
	case len(warnings) > 0 && !differs && status.FurtherReplica(cl, g, r):
		kind = replicaKind
	}
	if kind != databaseKind && len(warnings) == 0 {
		warnings = []string{""}
	}
	for _, why := range warnings {
		out[danger{g.Name, kind, why}] = why
	}
}

func (x danger) String() string {
	switch x.kind {
	case contestedKind:
		return fmt.Sprintf("group %s has an address conflict", x.group)
	case serverDownKind:
		return fmt.Sprintf("group %s: the database server on this node is down", x.group)
	}
	return fmt.Sprintf("group %s is %s", x.group, x.kind)
}

// allClear says that the last danger of this kind has ended.
func (x danger) allClear() string {
	switch x.kind {
	case contestedKind:
		return fmt.Sprintf("group %s no longer has an address conflict", x.group)
	case serverDownKind:
		return fmt.Sprintf("group %s: the database server on this node is responding again", x.group)
	}
	return fmt.Sprintf("group %s is no longer %s", x.group, x.kind)
}

// general is the danger without its cause.
func (x danger) general() danger { return danger{group: x.group, kind: x.kind} }

// kinds returns the set of general dangers.
func (is dangers) kinds() map[danger]bool {
	out := map[danger]bool{}
	for x := range is {
		out[x.general()] = true
	}
	return out
}

// target is the log's field for the node or address. It is empty if the danger has only a reason.
func (x danger) target(why string) slog.Attr {
	if x.node == why {
		return slog.Attr{}
	}
	return slog.String("target", x.node)
}

// report logs which dangers began and which ended, and returns what to pass as was the next time.
// The all-clear comes only when a group's last danger of a kind has ended.
func (is dangers) report(was dangers, log *slog.Logger, n *Notifier) dangers {
	open, lasts, known := dangers{}, is.kinds(), was.kinds()
	maps.Copy(open, is)
	cleared := map[danger]bool{}
	for x, why := range was {
		_, same := is[x]
		switch {
		case same || x.kind == unprovedKind:
		case x.kind == databaseKind && (lasts[danger{group: x.group, kind: serverDownKind}] || lasts[danger{group: x.group, kind: unprovedKind}]):
			open[x] = why // it is over only when the server answers, and a partner has every write
		case !lasts[x.general()]:
			if !cleared[x.general()] {
				log.Info(x.allClear(), x.target(why))
			}
			cleared[x.general()] = true
		case x.node != why:
			log.Info(x.String()+", but no longer because of "+x.node, "target", x.node)
		}
	}
	for x, why := range is {
		// The error of a server that is down changes often, and it is the same outage.
		if _, same := was[x]; same || x.kind == unprovedKind || x.kind == serverDownKind && known[x.general()] {
			continue
		}
		log.Warn(x.String(), x.target(why), "reason", cmp.Or(why, "see solevip db status"))
		if why != "" && slices.Contains([]string{contestedKind, databaseKind, strainedKind, lockedOutKind, serverDownKind, unreachableKind}, x.kind) {
			n.Alarm(x.group, x.String()+": "+why)
		}
	}
	return open
}
