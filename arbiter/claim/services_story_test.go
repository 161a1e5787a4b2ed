package claim_test

import (
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
)

// aboutServices has the verbs for a group's services.
func (s *story) aboutServices(w []string) error {
	rest := strings.Join(w[1:], " ")
	switch w[0] {
	case "stopped":
		s.step(claim.Stopped{Err: failure(rest)})
	case "probe": // what another node's beats report from now on
		s.probes[w[1]] = arbiter.Probe(strings.Join(w[2:], ""))
		return s.happens(s.renewalOf(w[1]))
	case "notes": // what a node's beats report from now on: "stopped" in this epoch, or an extra time to stop
		notes := arbiter.ServiceNotes{StoppedIn: s.ledger.Groups["g"].Epoch}
		if extra, err := time.ParseDuration(w[2]); err == nil {
			notes = arbiter.ServiceNotes{ExtraStop: extra}
		}
		s.notes = map[string]arbiter.ServiceNotes{w[1]: notes}
		return s.happens(s.renewalOf(w[1]))
	case "found-stopped":
		s.step(claim.Inspected{Epoch: s.ledger.Groups["g"].Epoch, Stopped: true})
	case "reports": // the same for the session
		s.session.TellProbes(arbiter.Probes(map[string]arbiter.Probe{"g": arbiter.Probe(rest)}))
		s.stepSession(claim.Ticked{})
	case "reported":
		s.say("the ledger has %q", s.ledger.Nodes[s.cfg.Self.Node].Probe("g"))
	default:
		return errNoVerb
	}
	return nil
}
