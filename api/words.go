package api

import (
	"cmp"
	"fmt"
	"time"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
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

// Text is a fence as a sentence: who did what, for which group or operator, and how it ended.
func (f Fence) Text() string {
	purpose, device := "", ""
	if f.Group != "" {
		purpose = " for group " + f.Group
	} else if f.Operator != "" {
		purpose = printable.WithReason(" as ordered by "+f.Operator, f.Reason)
	}
	if f.Method != "" {
		device = " (" + f.Method + ")"
	}
	var text string
	switch {
	case f.State == "lifted":
		return fmt.Sprintf("%s unfenced %s, which may hold groups again", cmp.Or(f.Operator, "an operator"), f.Target)
	case f.Evidence == "operator-attested":
		return printable.WithReason(problem.Attestor(f.Method)+" confirmed that "+f.Target+" has stopped", f.Detail)
	case f.Outcome == "on":
		return fmt.Sprintf("%s powered %s on again%s", f.By, f.Target, device)
	case f.Outcome == "not-on":
		return fmt.Sprintf("%s failed to power %s on again%s", f.By, f.Target, device)
	case f.Outcome == "":
		text = fmt.Sprintf("%s is fencing %s%s", f.By, f.Target, purpose)
	case f.Outcome == "off":
		proof := problem.EvidenceWords(cmp.Or(f.Evidence, "power-off-verified"))
		text = fmt.Sprintf("%s fenced %s%s: %[2]s %[4]s", f.By, f.Target, purpose, proof)
	case f.Outcome == "not-off":
		text = fmt.Sprintf("%s failed to fence %s%s: the power did not go off", f.By, f.Target, purpose)
	default:
		text = fmt.Sprintf("%s failed to fence %s%s: the power state is unknown", f.By, f.Target, purpose)
	}
	if text += device; f.Group != "" && f.Reason != "" {
		text += "; on " + f.Target + ", " + f.Reason
	}
	return text
}
