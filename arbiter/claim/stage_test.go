package claim_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/internal/problem"
)

// say writes one line of what happened.
func (s *story) say(format string, args ...any) {
	line := strings.ReplaceAll(fmt.Sprintf(format, args...), " with "+usualAddress, "")
	fmt.Fprintf(&s.out, "  %-7v %s\n", s.now, line)
}

// step steps the machine, says what it does and why, and answers what is answered at once.
func (s *story) step(e claim.Event) {
	s.beside(e)
	s.link.note(s.now, e)
	actions := s.machine.Step(s.now, e)
	for _, a := range actions {
		s.say("-> %v", a)
		switch a := a.(type) {
		case claim.Propose:
			s.pending, s.sent = a.Command, s.now
		case claim.Fence:
			s.shooting = a.Suspect
		case claim.Bind:
			s.permit = a.Permit
		}
	}
	v := s.machine.View()
	if line := fmt.Sprintf("%s %s", v.Role, coded(v.Cause.Code, v.Reason)); line != s.said {
		s.said = line
		s.say("%s", line)
	}
	for _, a := range actions {
		s.answerAtOnce(a)
	}
	s.tendFailsafe(e)
}

// beside shows the node's session what its machine sees. In a story about a machine that is all it
// does, but for closeForgotten.
func (s *story) beside(e claim.Event) {
	switch e := e.(type) {
	case claim.Seen:
		s.node.Step(s.now, e)
	case claim.Renewed:
		s.node.Step(s.now, claim.Seen{Record: e.Record})
	}
}

// closeForgotten is what the node does from time to time.
func (s *story) closeForgotten() {
	if s.pending != nil {
		return
	}
	for _, report := range s.node.Forgotten(s.now, s.machine.IsFencing) {
		s.say("-> %v", claim.Propose{Command: report})
		s.pending, s.sent, s.closing = report, s.now, true
	}
	s.answer()
}

// answerAtOnce is for what a story does not care about.
func (s *story) answerAtOnce(a claim.Action) {
	switch a := a.(type) {
	case claim.Propose:
		s.answer()
	case claim.Promote:
		if s.auto["hooks"] {
			s.step(claim.Promoted{})
		}
	case claim.Demote:
		if s.auto["hooks"] {
			s.step(claim.Demoted{})
		}
	case claim.Bind:
		if s.auto["kernel"] {
			s.step(claim.Bound{Permit: a.Permit})
		}
	case claim.Unbind:
		if s.auto["kernel"] {
			s.step(claim.Unbound{})
		}
	case claim.Ask:
		s.asked()
	}
}

func (s *story) answer() {
	if s.auto["ledger"] && s.pending != nil {
		_ = s.ledgerAnswers("agree")
	}
}

func (s *story) stepSession(e claim.Event) {
	if !s.telling {
		s.session.TellDown(s.ledger.Nodes[s.cfg.Self.Node].Down)
	}
	for _, a := range s.session.Step(s.now, e) {
		s.say("-> %v", a)
		s.pending, s.sent = a.(claim.Propose).Command, s.now
		s.session.Made(s.pending)
	}
	if r := coded(s.session.ReasonCode(), s.session.Reason()); r != s.said {
		s.said = r
		s.say("%s", r)
	}
	s.answer()
}

// ledgerAnswers is what becomes of the proposal that is under way: agreed (or refused, when the
// ledger refuses it), lost (agreed, but nobody hears), or dropped (it may still come, late).
func (s *story) ledgerAnswers(how string) error {
	c := s.pending
	if c == nil {
		return errors.New("nothing is proposed")
	}
	s.pending = nil
	p := claim.Proposed{Command: c, Sent: s.sent}
	switch how {
	case "drop":
		s.dropped = append(s.dropped, c)
		p.Err = errors.New("no answer in time")
	case "lose":
		if err := s.commit(c); err != nil {
			return err
		}
		p.Err = errors.New("no answer in time")
	default:
		p.Err, p.Record = s.commit(c), arbiter.Record{}
		p.Record = s.ledger
		if p.Err != nil {
			s.say("ledger: %v", p.Err)
		}
		if (how == "refuse") != (p.Err != nil) && !s.auto["ledger"] {
			return fmt.Errorf("the ledger says %v", p.Err)
		}
	}
	if s.session != nil {
		s.session.Answered(c)
		s.stepSession(p)
		return nil
	}
	if s.closing {
		s.closing = false
		s.see()
		return nil
	}
	s.step(p)
	return nil
}

// wait lets time pass: who beats beats, and the machine is ticked when it asked to be.
func (s *story) wait(end time.Duration) {
	for {
		next, renewalDue := end, false
		if len(s.renewing) > 0 && s.renewalAt <= next {
			next, renewalDue = s.renewalAt, true
		}
		wake, ok := s.wake()
		if ok && wake < next {
			next, renewalDue = wake, false
		}
		s.now = next
		switch {
		case renewalDue:
			s.renewalAt += time.Second
			s.renew()
		case ok && wake == next:
			s.tick()
		default:
			return
		}
	}
}

func (s *story) wake() (time.Duration, bool) {
	if s.watchdog != nil {
		return s.watchdog.Wake()
	}
	if s.session != nil {
		return s.session.Wake()
	}
	if s.machine != nil {
		at, some := s.machine.Wake()
		return s.failsafe.earlier(s.now, at, some)
	}
	return 0, false
}

func (s *story) tick() {
	if s.watchdog != nil {
		s.stepWatchdog(claim.Ticked{})
		return
	}
	if s.session != nil {
		s.stepSession(claim.Ticked{})
		return
	}
	s.step(claim.Ticked{})
	s.closeForgotten()
}

// renew sends one renewal for every node in renewing. Our own comes last, and extends our lease.
func (s *story) renew() {
	for _, name := range s.renewing {
		if err := s.commit(s.renewalOf(name)); err != nil {
			s.say("ledger: %v", err)
		}
	}
	if slices.Contains(s.renewing, s.cfg.Self.Node) && s.machine != nil {
		s.step(claim.Renewed{Sent: s.now, Record: s.ledger})
		return
	}
	s.see()
}

// coded is a reason with its code, as the scenarios show it.
func coded(code problem.Code, words string) string {
	return fmt.Sprintf("[%s]: %s", cmp.Or(code, noCode), words)
}

// noCode stands for the code that a reason lacks.
const noCode problem.Code = "NO CODE"
