package page

import (
	"fmt"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// mostFailbacks bounds the lines about groups that are not on their preferred members.
const mostFailbacks = 10

// failbacks has a line for each such group. Groups with the same outlook share one.
func failbacks(s api.Status, now time.Time) (out []string) {
	type outlook struct {
		preferred, text string
		failover        bool
	}
	var order []outlook
	groups := map[outlook][]api.Group{}
	for _, g := range s.Groups {
		if g.Failback == nil {
			continue
		}
		o := outlook{g.Failback.Preferred, failbackText(*g.Failback, g.Holder, now), g.Failback.Failover}
		if groups[o] = append(groups[o], g); len(groups[o]) == 1 {
			order = append(order, o)
		}
	}
	for _, o := range order[:min(len(order), mostFailbacks)] {
		var names []string
		for _, g := range groups[o] {
			names = append(names, g.Name)
		}
		subject, name := " is not on its preferred member ", names[0]
		if len(names) > 1 {
			subject, name = " are not on their preferred member ", "GROUP"
		}
		if o.failover {
			subject = plural(len(names), " belongs", " belong") + " on the healthier member "
		}
		line := listed(names) + subject + o.preferred + ": " + o.text
		if groups[o][0].Failback.State == api.FailbackPinned {
			line += "; to end the pin: " + problem.Solevip("switchover", name, "--resume-failback")
		}
		out = append(out, line)
	}
	if len(order) > mostFailbacks {
		out = append(out, "further groups are not on their preferred members; see solevip status GROUP")
	}
	return out
}

// failbackText says when a failback happens, or why it doesn't.
func failbackText(f api.Failback, holder string, now time.Time) string {
	move := "failback"
	if f.Failover {
		move = "failover"
	}
	switch f.State {
	case api.FailbackOff:
		return "preempt is off, so there is no automatic failback"
	case api.FailbackSuspended:
		return move + " is suspended after a failed stop"
	case api.FailbackPinned:
		return "pinned to " + holder + " by a switchover"
	case api.FailbackInMaintenance:
		return move + " waits for the end of the maintenance"
	case api.FailbackDraining:
		return "failback waits until no node is being drained"
	case api.FailbackAwaitsClients:
		return "failback waits until a client has come back"
	case api.FailbackScheduled:
		at, _ := time.Parse(time.RFC3339Nano, f.At) // an unreadable time is in the past
		left := at.Sub(now).Round(time.Second)
		if left <= 0 {
			return move + " is due now"
		}
		if f.BackOff {
			return fmt.Sprintf("%s in %v, after a back-off for repeated moves", move, left)
		}
		return fmt.Sprintf("%s in %v", move, left)
	}
	if f.DelayMS > 0 {
		delay := time.Duration(f.DelayMS) * time.Millisecond
		return fmt.Sprintf("%s; once that is over, %s begins after %v", f.Why, move, delay)
	}
	return f.Why + "; once that is over, " + move + " begins"
}
