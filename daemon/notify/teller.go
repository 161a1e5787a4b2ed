package notify

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// Teller turns facts into events: what is new about them, each once. It belongs to one goroutine.
type Teller struct {
	cluster, node, instance string
	count                   uint64
	groups                  map[string]api.Group
	unprotected             map[string]string
	fences                  map[api.Fence]bool // that are known; nil before the first look
	failed                  map[string]api.Fence
	quorum, lost            bool
	verdicts
}

// NewTeller returns a teller for one run of a node's daemon. instance must differ between runs, so
// that no key is used twice.
func NewTeller(cluster, node, instance string) *Teller {
	return &Teller{
		cluster: cluster, node: node, instance: instance,
		groups: map[string]api.Group{}, unprotected: map[string]string{}, failed: map[string]api.Fence{},
		verdicts: verdicts{incidents: map[string]Incident{}, watches: map[string]*watch{}},
	}
}

// Know is told what is known of a group already.
func (t *Teller) Know(g api.Group) { t.groups[g.Name] = g }

// event completes an event.
func (t *Teller) event(at time.Time, e Event) Event {
	t.count++
	e.Key = fmt.Sprintf("%s/%s/%d/%s.%s.%d", t.cluster, e.Group, e.Epoch, t.node, t.instance, t.count)
	e.At, e.Cluster, e.Node = at, t.cluster, t.node
	return e.fit()
}

// Group tells what is new about a group: a role, a new epoch of the same holder, a block.
func (t *Teller) Group(at time.Time, g api.Group) []Event {
	was := t.groups[g.Name]
	t.groups[g.Name] = g
	about := Event{
		Group: g.Name, Epoch: g.Epoch, Role: g.Role, Was: was.Role, Holder: g.Holder, Previous: g.Previous, Evidence: g.Evidence,
		Reason: g.Reason, Instances: g.Instances,
	}
	var out []Event
	if g.Role != was.Role || g.Role == Holder && g.Epoch != was.Epoch {
		e := about
		e.Kind, e.Text = RoleChanged, e.roleText(t.node)
		out = append(out, t.event(at, e))
	}
	about.Role, about.Was = "", ""
	switch {
	case g.Blocked != "" && was.Blocked == "":
		about.Kind, about.Reason = Blocked, g.Blocked
		about.Text = fmt.Sprintf("%s is blocked: %s", g.Name, g.Blocked)
		out = append(out, t.event(at, about))
	case g.Blocked == "" && was.Blocked != "":
		about.Kind = Unblocked
		about.Text = fmt.Sprintf("%s is no longer blocked", g.Name)
		out = append(out, t.event(at, about))
	}
	return out
}

// roleText is a role as a sentence.
func (e Event) roleText(node string) string {
	epoch := ""
	if e.Epoch > 0 {
		epoch = fmt.Sprintf(" (epoch %d)", e.Epoch)
	}
	switch {
	case e.tookOver(node):
		return fmt.Sprintf("%s holds %s%s; the previous holder %s %s", node, e.Group, epoch, e.Previous, problem.EvidenceWords(e.Evidence))
	case e.Role == Holder:
		return fmt.Sprintf("%s holds %s%s", node, e.Group, epoch)
	case e.Role == Claiming:
		return fmt.Sprintf("%s is taking over %s%s: %s", node, e.Group, epoch, e.Reason)
	case e.Role == Stopped:
		return fmt.Sprintf("%s can't hold %s: solevip has stopped there", node, e.Group)
	case e.Role == Fault:
		return fmt.Sprintf("%s can't hold %s: %s", node, e.Group, e.Reason)
	}
	return fmt.Sprintf("%s is a backup for %s%s: %s", node, e.Group, epoch, e.Reason)
}

// tookOver reports whether a node has got the group from another one.
func (e Event) tookOver(node string) bool {
	return e.Role == Holder && e.Previous != "" && e.Previous != node && e.Evidence != ""
}

// Ended tells which of this node's fences ended since the last look. At the first look nothing is new. A fence
// that fails again in the same way is not told again: the group is blocked, which was.
func (t *Teller) Ended(at time.Time, all []api.Fence) []Event {
	known, first := map[api.Fence]bool{}, t.fences == nil
	var out []Event
	for _, f := range all {
		known[f] = true
		if first || t.fences[f] || f.By != t.node {
			continue
		}
		same := f
		same.At, same.First, same.Times, same.Epoch = "", "", 0, 0
		if f.State == "failed" && t.failed[f.Target] == same {
			continue
		}
		delete(t.failed, f.Target)
		if f.State == "failed" {
			t.failed[f.Target] = same
		}
		out = append(out, t.event(at, fenceEvent(f)))
	}
	t.fences = known
	return out
}

func fenceEvent(f api.Fence) Event {
	e := Event{
		Kind: Fenced, Group: f.Group, Epoch: f.Epoch, Target: f.Target, Outcome: f.Outcome, Evidence: f.Evidence,
		Operator: f.Operator, Reason: f.Detail,
	}
	by := f.By
	if f.Operator != "" {
		by = "operator " + f.Operator
		e.Reason = f.Reason
	}
	method := ""
	if f.Method != "" {
		method = " by " + f.Method
	}
	switch {
	case f.State == "lifted":
		e.Outcome = "lifted"
		e.Text = fmt.Sprintf("%s allowed %s to hold groups again", by, f.Target)
	case f.State == "off" && f.Evidence == "operator-attested":
		e.Text = fmt.Sprintf("%s confirmed that %s is off", by, f.Target)
	case f.State == "off":
		e.Text = fmt.Sprintf("%s fenced %s%s: confirmed powered off", by, f.Target, method)
	case f.State == "on":
		e.Text = fmt.Sprintf("%s powered %s on again%s", by, f.Target, method)
	case f.State == "left-off":
		e.Text = fmt.Sprintf("%s could not power %s on again%s: %s", by, f.Target, method, f.Detail)
	default:
		e.Text = fmt.Sprintf("%s could not fence %s%s (%s): %s", by, f.Target, method, f.Outcome, f.Detail)
	}
	if f.Group != "" && f.Reason != "" {
		e.Text += fmt.Sprintf("; on %s, %s", f.Target, f.Reason)
	}
	if f.State == "off" && e.Outcome == "" {
		e.Outcome = "off"
	}
	return e
}

// Unprotected tells whether a group can be taken over from its peers: why not, for each that it can't.
func (t *Teller) Unprotected(at time.Time, group string, why []string) []Event {
	is := strings.Join(why, "; ")
	was := t.unprotected[group]
	t.unprotected[group] = is
	switch {
	case is == was:
		return nil
	case is == "":
		return []Event{t.event(at, Event{Kind: Protected, Group: group, Text: fmt.Sprintf("%s is protected again: %s can fence every other member", group, t.node)})}
	}
	return []Event{t.event(at, Event{Kind: Unprotected, Group: group, Reason: is, Text: fmt.Sprintf("%s is unprotected: %s", group, is)})}
}

// Changed returns the event of a group's failover or restart. Other changes have none.
func (t *Teller) Changed(at time.Time, group string, c api.Change) []Event {
	e := Event{
		Kind: Restart, Group: group, Epoch: c.Epoch, Holder: c.To, Previous: c.From, Evidence: c.Evidence,
		Reason: c.Cause(), DownMS: c.DownMS, Partial: c.Partial, Text: group + " " + c.Text(),
	}
	if c.Kind == api.ChangeFailover {
		e.Kind = Failover
		e.Text = fmt.Sprintf("%s failed over from %s to %s, down for %s: %s", group, c.From, c.To, c.Down(), c.Cause())
		if e.Fork = c.Fork; c.Fork != "" {
			e.Text += "; " + c.Removed()
		}
	} else if c.Kind != api.ChangeRestart {
		return nil
	}
	return []Event{t.event(at, e)}
}

// Alarm tells of something that an operator must look at; group may be "".
func (t *Teller) Alarm(at time.Time, group, text string) Event {
	return t.event(at, Event{Kind: Alarm, Group: group, Text: text})
}

// Rebuild returns the event of an automatic rebuild. The outcome is started, done or failed.
func (t *Teller) Rebuild(at time.Time, group, outcome, text string) Event {
	return t.event(at, Event{Kind: Rebuild, Group: group, Outcome: outcome, Text: text})
}

// Maintenance tells that shots are held back, or no longer.
func (t *Teller) Maintenance(at time.Time, on bool, operator, reason string, length time.Duration) Event {
	e := Event{Kind: Maintenance, On: on, Operator: operator, Reason: reason}
	if operator == problem.MaintenanceExpired {
		operator = "timeout"
	}
	if e.Text = "the maintenance is over (ended by " + operator + ")"; on {
		e.Text = fmt.Sprintf("maintenance for %v by %s (%s): automatic fencing is paused", length, operator, reason)
	}
	return t.event(at, e)
}

// Quorum tells that a majority of the ledger is out of reach, or back. Before it was reached once, nothing is lost.
func (t *Teller) Quorum(at time.Time, reached bool, problem string) []Event {
	was := t.quorum
	t.quorum = reached
	switch {
	case was && !reached:
		t.lost = true
		text := t.node + " has no quorum, so it can't take over, and can keep its groups only in failsafe mode"
		if problem != "" {
			text += ": " + problem
		}
		return []Event{t.event(at, Event{Kind: QuorumLost, Reason: problem, Text: text})}
	case reached && t.lost:
		t.lost = false
		return []Event{t.event(at, Event{Kind: QuorumBack, Text: t.node + " has a quorum again"})}
	}
	return nil
}

// Stopped is a daemon's last word about its groups, in the order of their names.
func (t *Teller) Stopped(at time.Time) []Event {
	var names []string
	for name := range t.groups {
		names = append(names, name)
	}
	slices.Sort(names)
	var out []Event
	for _, name := range names {
		g := t.groups[name]
		g.Role, g.Blocked, g.Reason = Stopped, "", "the daemon stopped"
		out = append(out, t.Group(at, g)...)
	}
	return out
}
