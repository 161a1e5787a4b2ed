package claim_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
)

// cyclerStage is a node's cycler in a story, with what its daemon keeps for it.
type cyclerStage struct {
	*claim.Cycler
	pulses claim.Pulses
	voters []string
	proofs []arbiter.Boot // that this process has, and the ledger lacks
	asked  claim.Action   // of a device, and not answered
	said   string
	mute   bool   // the ledger has no quorum
	late   string // the node of which a beat is agreed right before the next proposal
}

// aboutCycles are the verbs of stories about a cycler. "cycler NODE TARGET [VOTER...]" begins one,
// as a new process does. "tick N BEATING..." lets so many seconds pass in which these nodes beat.
// "device WORD" answers it: off, off-already, not-off, no-answer, on, on-already, not-on.
// "quorum lost" leaves proposals without an answer, until "quorum back". "overtaken NODE" has a
// beat of that node agreed right before the next proposal. "verified" is that this process has read
// the suspect off twice.
func (s *story) aboutCycles(w []string) error {
	switch w[0] {
	case "cycler":
		targets := w[2:3]
		c := &claim.Cycler{Self: s.boot(w[1]), TTL: ttl, Margin: margin, Reads: targets, Cuts: targets}
		s.cycler = &cyclerStage{Cycler: c, pulses: claim.Pulses{}, voters: w[3:]}
		s.link.anew()
	case "quorum":
		s.cycler.mute = w[1] == "lost"
	case "standby", "online":
		return s.commit(arbiter.OutOfService{Node: "b", Target: w[1], On: w[0] == "standby", Operator: "ann", Reason: "firmware"})
	case "verified":
		s.cycler.proofs = []arbiter.Boot{s.ledger.Groups["g"].Suspect}
	case "overtaken":
		s.cycler.late = w[1]
	case "tick":
		var seconds int
		if _, err := fmt.Sscan(w[1], &seconds); err != nil {
			return err
		}
		for range seconds {
			s.now += time.Second
			for _, node := range w[2:] {
				if err := s.commit(s.renewalOf(node)); err != nil {
					return err
				}
			}
			if slices.Contains(w[2:], s.cycler.Self.Node) {
				s.link.note(s.now, claim.Renewed{Sent: s.now})
			}
			s.cycle()
		}
		return nil
	case "device":
		e, err := s.cycler.answer(w[1])
		if err != nil {
			return err
		}
		s.cycler.Done(s.now, e)
	default:
		return errNoVerb
	}
	s.cycle()
	return nil
}

// cuts records the power-off command of a node's open fence, as its daemon does.
func (s *story) cuts(by arbiter.Boot, then arbiter.Then) error {
	for _, f := range s.ledger.Fences {
		if f.State != arbiter.FenceOpen || f.By != by {
			continue
		}
		owe := arbiter.Owe{Boot: by, Cut: arbiter.PowerCut{
			Target: f.Target, Group: f.Group, Epoch: f.Epoch, Operator: f.Operator, Reason: f.Reason,
			Then: then, Devices: 1,
		}}
		return s.happens(owe)
	}
	return errors.New("no fence is open")
}

func (c *cyclerStage) answer(word string) (claim.Event, error) {
	asked := c.asked
	c.asked = nil
	e := claim.Fenced{Off: strings.HasPrefix(word, "off"), Outcome: word, Method: "ipmi", Detail: word}
	switch a := asked.(type) {
	case claim.ReadPower:
		e.Suspect = a.Target
	case claim.CutPower:
		e.Suspect, e.Commanded = a.Cycle.Target, slices.Contains([]string{"off", "not-off"}, word)
	case claim.RestorePower:
		return claim.PowerOnResult{Suspect: a.Target, On: strings.HasPrefix(word, "on"), Commanded: word != "on-already", Method: "ipmi"}, nil
	default:
		return nil, errors.New("no device is asked")
	}
	return e, nil
}

// cycle lets the cycler act until it waits, and says what the status shows of g.
func (s *story) cycle() {
	c := s.cycler
	for goOn := true; goOn; {
		c.pulses.Observe(s.now, s.ledger)
		a := c.Next(claim.Situation{
			Now: s.now, Record: s.ledger, Pulses: c.pulses, Outage: s.link.outage(), Voters: c.voters,
			Seats: s.link.seats(), Verified: c.proofs,
		})
		if a == nil {
			break
		}
		p, proposes := a.(claim.Propose)
		if proposes && c.mute {
			c.Done(s.now, claim.Proposed{Command: p.Command, Err: errors.New("no quorum")})
			break
		}
		s.say("-> %v", a)
		if !proposes {
			c.asked = a
			break
		}
		if c.late != "" {
			s.say("a beat of %s comes first: %v", c.late, s.commit(s.renewalOf(c.late)) == nil)
			c.late = ""
		}
		err := s.commit(p.Command)
		if err != nil {
			s.say("ledger: %v", err)
		}
		goOn = c.Done(s.now, claim.Proposed{Command: p.Command, Record: s.ledger, Err: err})
	}
	g := s.ledger.Groups["g"]
	state := fmt.Sprintf("holder %v, suspect %v", g.Holder, g.Suspect)
	if why := claim.WhyStranded(s.ledger, g, c.pulses[g.Suspect.Node], s.now, ttl, margin); !why.IsZero() {
		state = "blocked " + coded(why.Code, why.String())
	}
	if state != c.said {
		c.said = state
		s.say("%s", state)
	}
}
