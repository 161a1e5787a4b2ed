package api

import (
	"cmp"
	"fmt"
	"time"
)

// State is how a node stands, in a few words.
func (n Machine) State() string {
	w, is := n.Watchdog, n.registration()
	switch {
	case w == nil || !w.Armed || n.Silent || n.Fenced || n.Failsafe: // its last word is not current
		return is
	case w.Evidence:
		return fmt.Sprintf("%s, watchdog of %v armed", is, time.Duration(w.TimeoutMS)*time.Millisecond)
	}
	return fmt.Sprintf("%s, soft watchdog of %v armed", is, time.Duration(w.TimeoutMS)*time.Millisecond)
}

func (n Machine) registration() string {
	switch {
	case n.Self && n.Fenced:
		return "running, but declared dead"
	case n.Failsafe:
		return "in failsafe mode"
	case n.Self && (n.Silent || n.RenewalAgeMS < 0):
		return "running, but not in contact with the cluster"
	case n.PoweredOn:
		return "fenced, powered on again"
	case n.Fenced:
		return "fenced, off"
	case n.Silent && n.OutOfService != "":
		return "not responding, out of service"
	case n.Silent && n.Drain != "" && n.Drain != DrainWaiting:
		return "not responding, has the drain lock"
	case n.Silent:
		return "not responding"
	case n.OutOfService != "":
		return "taken out of service by an operator"
	case n.Barred:
		return "waiting to be unfenced"
	case n.RenewalAgeMS < 0:
		return "never seen"
	case n.Drain == DrainWaiting:
		return "online, waiting for the drain lock"
	case n.Drain != "":
		return "online, has the drain lock"
	case n.Voter != nil && !*n.Voter:
		return "online, no vote"
	}
	return "online"
}

// Text is a fence on a line: for which group or operator, and how it ended, if it did.
func (f Fence) Text() string {
	text := fmt.Sprintf("fence of %s by %s", f.Target, f.By)
	if f.Group != "" {
		text += fmt.Sprintf(" for %s epoch %d", f.Group, f.Epoch)
	} else if f.Operator != "" {
		text += fmt.Sprintf(" for operator %s (%s)", f.Operator, f.Reason)
	}
	text += ": " + cmp.Or(f.Outcome, "in progress")
	if f.Evidence != "" {
		text += ", " + f.Evidence
	}
	if f.Method != "" {
		text += " (" + f.Method + ")"
	}
	if f.Group != "" && f.Reason != "" {
		text += "; on " + f.Target + ", " + f.Reason
	}
	return text
}
