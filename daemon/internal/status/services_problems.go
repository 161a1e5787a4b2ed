package status

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/service"
)

// serviceProblems are the problems in a member's reports. Every node derives them itself, so they
// take no room in the ledger.
func serviceProblems(snap *snapshot.Snapshot, node string) (out []api.Problem) {
	for _, g := range snap.Groups {
		if _, reports := snap.Services[node][g.Name]; !reports {
			continue
		}
		for _, p := range servicesOf(snap, g, node).problems() {
			p.ReportedBy = node
			out = append(out, OfGroup(g.Name, "group "+g.Name, p))
		}
	}
	return out
}

// silentStrays are the problems of members that reported a stray, and then fell silent.
func silentStrays(cl *snapshot.Cluster, g *snapshot.Group) (out []api.Problem) {
	for _, node := range g.Config.Members {
		if cl.Health.Quorum && blockingProbe(cl, g, node) != "" && cl.Presence(node) == verdict.IsSilent {
			out = append(out, OfGroup(g.Name, "group "+g.Name, probeCause(cl, g, node).Problem))
		}
	}
	return out
}

// memberServices words one member's report on a group. The words don't name the group, so they can
// be the cause of its verdict.
type memberServices struct {
	service.Report
	snap        *snapshot.Snapshot
	group       *snapshot.Group
	node        string
	maintenance bool
	moving      bool // a switchover takes the group away from the member
}

func servicesOf(snap *snapshot.Snapshot, g *snapshot.Group, node string) memberServices {
	next := snap.Cluster.Record.Groups[g.LedgerName].Next
	return memberServices{snap.Services[node][g.Name], snap, g, node, snap.Maintenance.Active(snap.Cluster.Now), next != "" && next != node}
}

func (m memberServices) problems() []api.Problem {
	var out []api.Problem
	for _, item := range m.Items {
		out = append(out, m.fault(item), m.pending(item))
	}
	if m.FormerHook != "" {
		p := m.about(service.ItemReport{}, problem.HookPending, "the configuration no longer has the demote hook %s, which %s still runs at the next stop", m.FormerHook, m.node)
		out = append(out, m.untilStop(p, "keep that program until then, or stop the group there now"))
	}
	return present(out...)
}

// first returns the member's first problem with one of the codes. It is zero if there is none.
func (m memberServices) first(codes ...api.Code) verdict.Cause {
	for _, item := range m.Items {
		if p := m.fault(item); slices.Contains(codes, p.Code) {
			return verdict.Cause{Problem: p}
		}
	}
	return verdict.Cause{}
}

func (m memberServices) about(item service.ItemReport, code api.Code, format string, values ...any) api.Problem {
	return api.Problem{Code: code, Group: m.group.Name, Node: m.node, Device: item.Name, What: fmt.Sprintf(format, values...)}
}

// fault is zero for an item that is well, or is being started or stopped as planned.
func (m memberServices) fault(item service.ItemReport) (p api.Problem) {
	switch {
	case item.Kind == service.KindAddresses:
	case item.Stray:
		return m.stray(item)
	case item.Pending == service.Added:
		return m.added(item)
	case item.Name == m.Down && m.interrupted(item):
		return m.down(item)
	case item.State == service.Invalid:
		p = m.about(item, problem.ServiceInvalid, "%s can't run on %s%s", item.Name, m.node, aside(item.Why))
		p.Remedy, p.Command, p.RunOn = "install the service or correct its settings, then", problem.Solevip("check"), m.node
	case item.State == service.Unknown:
		p = m.about(item, problem.ServiceUnknown, "the status check of %s fails on %s%s", item.Name, m.node, aside(item.Why))
		return seeLog(p, item, "fix the cause; for details")
	}
	return p
}

// interrupted tells an item that has died or failed from one that is just being started or stopped.
func (m memberServices) interrupted(item service.ItemReport) bool {
	switch {
	case !AddressesUp(m.Report) || m.moving:
		return false
	case item.Action != "":
		return item.Restarts > 0
	}
	return item.State != service.Changing && (m.maintenance || m.Waits != "" || item.LastError != "")
}

func (m memberServices) down(item service.ItemReport) api.Problem {
	p := m.about(item, problem.ServiceDown, "%s has failed on %s%s", item.Name, m.node, aside(cmp.Or(item.LastError, item.Why)))
	switch blocked := blockedByItem(m.snap, m.group); {
	case item.Action == "" && m.maintenance:
		p.What = fmt.Sprintf("%s is not running on %s%s, and is not restarted in maintenance mode", item.Name, m.node, aside(item.Why))
		p.Remedy, p.Command = "start the service by hand, or run", problem.Solevip("maintenance", "off")
		return p
	case item.Action == "" && !blocked.IsZero():
		p.What += ", and is not restarted because " + blocked.What
		p.Remedy, p.Command, p.RunOn = blocked.Remedy, blocked.Command, blocked.RunOn
		return p
	case item.Action == "" && m.Waits != "":
		p.What += "; " + m.Waits
	case item.State != service.Invalid:
		p.What += ", and is being restarted"
	}
	return seeLog(p, item, "to find the cause")
}

func (m memberServices) stray(item service.ItemReport) api.Problem {
	p := m.about(item, problem.ServiceStray, "%s is running on %s, which doesn't hold the group", item.Name, m.node)
	switch {
	case item.StopFailed:
		p.Code, p.What = problem.ServiceStuck, "solevip can't stop or unmount "+item.Name+" on "+m.node+", which doesn't hold the group"+aside(cmp.Or(item.LastError, item.Why))
		p.Remedy = "stop the service there by hand, or reboot " + m.node
		// Only another member can fence it.
		c := m.group.Config
		fencer := slices.IndexFunc(c.Members, func(node string) bool { return node != m.node && m.snap.Cluster.Presence(node) == verdict.IsAlive })
		if c.Protection == arbiter.ProtectFence && fencer >= 0 {
			p.Remedy = "no member starts a service meanwhile; stop or unmount it on " + m.node + " by hand, or fence " + m.node
			p.Command, p.RunOn = problem.Solevip("fence", "off", m.node), c.Members[fencer]
		}
	case m.maintenance:
		p.What += ", and is not stopped in maintenance mode"
		p.Remedy, p.Command = "stop the service there by hand, or run", problem.Solevip("maintenance", "off")
	default:
		return seeLog(p, item, "solevip is stopping the service; find out what started it")
	}
	return p
}

func (m memberServices) added(item service.ItemReport) api.Problem {
	p := m.about(item, problem.ServiceAdded, "%s is new in the configuration, and ", item.Name)
	switch {
	case item.State == service.Running:
		return api.Problem{}
	case item.LastError != "" || item.State == service.Invalid || item.State == service.Unknown:
		p.What += "does not start on " + m.node + aside(cmp.Or(item.LastError, item.Why))
		return seeLog(p, item, "the group stays there; to find the cause")
	case m.maintenance:
		p.What += "is not started on " + m.node + " in maintenance mode"
		p.Remedy, p.Command = "to end maintenance mode", problem.Solevip("maintenance", "off")
	case slices.ContainsFunc(m.Items, waitsForStop):
		p.What += "waits with the other changes for the group's next stop on " + m.node
		return m.untilStop(p, "to apply them now")
	case m.Waits != "":
		p.What += "is not started on " + m.node + " yet: " + m.Waits
		p.Remedy = "the service starts automatically after that"
	default: // it is about to start
		return api.Problem{}
	}
	return p
}

func waitsForStop(item service.ItemReport) bool {
	return item.Pending == service.Changed || item.Pending == service.Removed
}

func (m memberServices) pending(item service.ItemReport) api.Problem {
	if !waitsForStop(item) {
		return api.Problem{}
	}
	p := m.about(item, problem.ServicePending, "the configuration of %s was %s by a reload, which takes effect on %s only when the group next stops there", rowName(item.Kind, item.Name), item.Pending, m.node)
	return m.untilStop(p, "to apply that now")
}

// untilStop adds the command that stops the group on the member.
func (m memberServices) untilStop(p api.Problem, remedy string) api.Problem {
	p.Remedy, p.Command = remedy, problem.Solevip("switchover", m.group.Name)
	if c := m.group.Config; c.Protection == arbiter.ProtectVRRP || len(c.Members) == 1 {
		p.Command, p.RunOn = problem.Command("systemctl", "restart", "solevip"), m.node
	}
	return p
}

// seeLog adds the command that shows an item's log. Mounts and agents log through the daemon.
func seeLog(p api.Problem, item service.ItemReport, remedy string) api.Problem {
	unit := "solevip"
	if item.Kind == service.KindUnit {
		unit = item.Name
	}
	p.Remedy, p.Command, p.RunOn = remedy, problem.Command("journalctl", "-eu", unit), p.Node
	return p
}

// aside puts a text in parentheses, if there is one.
func aside(text string) string {
	if text == "" {
		return ""
	}
	return " (" + text + ")"
}
