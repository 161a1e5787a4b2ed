package claim_test

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
)

// failsafeStage is a holder's failsafe in a story, beside its machine.
type failsafeStage struct {
	*claim.Failsafe
	willing []string             // heirs that promise at once
	open    []claim.AskSuccessor // requests without an answer, the oldest first
	said    string
}

// aboutFailsafe are the verbs of stories about promises; they need "reconnect" first.
//
//   - For a holder: "failsafe HEIR..." begins it. "willing HEIR..." names those that promise at once.
//     "answer HEIR [twin | REFUSAL]" answers the oldest open request. "frozen TIME" passes without a step.
//   - For an heir: "heirs NODE HEIR..." is a beat that records them. "asked NODE UP [old | ahead]" is a request,
//     perhaps of the node's former boot, or after a beat that the ledger lacks.
//     "restored" builds the ledger anew on a backup.
//   - For a watchdog: "promised AGO".
func (s *story) aboutFailsafe(w []string) (err error) {
	var d time.Duration
	switch w[0] {
	case "failsafe":
		s.failsafe = &failsafeStage{Failsafe: claim.NewFailsafe(s.cfg.Self, arbiter.SuccessorsNamed(w[1:]...), ttl, margin, s.link.shared)}
	case "willing":
		s.failsafe.willing = w[1:]
	case "answer":
		return s.answerRequest(w[1], strings.Join(w[2:], " "))
	case "frozen":
		d, err = time.ParseDuration(w[1])
		s.now += d
	case "heirs":
		s.successors[w[1]] = arbiter.SuccessorsNamed(w[2:]...)
		return s.happens(s.renewalOf(w[1]))
	case "asked":
		return s.request(w[1], w[2], strings.Join(w[3:], ""))
	case "restored":
		s.ledger = arbiter.Restored(s.ledger)
		s.ledger.Index++
		s.see()
	case "promised":
		d, err = time.ParseDuration(w[1])
		s.stepWatchdog(claim.Promised{Sent: s.now - d})
	default:
		return errNoVerb
	}
	return err
}

func (s *story) request(node, up, how string) error {
	if how == "old" {
		s.boots[node]--
		defer func() { s.boots[node]++ }()
	}
	groups, err := strconv.Atoi(up)
	req := claim.PromiseRequest{Boot: s.boot(node), Up: groups}
	if how == "ahead" {
		req.Renewals = s.ledger.Nodes[node].Renewals + 1
	}
	if s.cycler != nil {
		s.link.shared.Pulses = s.cycler.pulses
	}
	if refusal := s.link.shared.Promise(s.now, s.ledger, req, ttl, margin); refusal != "" {
		s.say("refused: %s", refusal)
	} else {
		s.say("promised")
	}
	return err
}

func (s *story) answerRequest(node, how string) error {
	f := s.failsafe
	i := slices.IndexFunc(f.open, func(a claim.AskSuccessor) bool { return a.Node == node })
	if i < 0 {
		return errors.New(node + " was not asked")
	}
	a, answer := f.open[i], claim.Promise{Boot: s.boot(node), Refusal: how}
	f.open = slices.Delete(f.open, i, i+1)
	if how == "twin" {
		answer.Boot.Kernel, answer.Refusal = "other", ""
	}
	var e claim.Event = claim.Ticked{}
	if promised, renewed := f.Answered(s.now, a, answer, nil); renewed {
		e = promised
	}
	s.step(e)
	return nil
}

// tendFailsafe does what the daemon does after a step of the machine.
func (s *story) tendFailsafe(e claim.Event) {
	f := s.failsafe
	if f == nil {
		return
	}
	if renewal, is := e.(claim.Renewed); is {
		if successors := f.Renewed(renewal); successors != s.successors[s.cfg.Self.Node] {
			s.successors[s.cfg.Self.Node] = successors
			s.say("heirs: %q", successors)
		}
	}
	v := f.View(s.now)
	if line := strings.TrimSpace(fmt.Sprintf("asking: %v, holds: %v %s", v.Asking, v.Holds, v.Missing)); line != f.said {
		f.said = line
		s.say("%s", line)
	}
	up := 0
	if s.machine.Serves(s.now) {
		up = 1
	}
	for _, a := range f.Requests(s.now, s.machine.Holds(), up) {
		s.say("-> ask %s, with %d up", a.Node, a.Request.Up)
		if f.open = append(f.open, a); slices.Contains(f.willing, a.Node) {
			_ = s.answerRequest(a.Node, "") // it was asked just now
		}
	}
}

// earlier is the first of a machine's wake and the failsafe's.
func (f *failsafeStage) earlier(now, at time.Duration, some bool) (time.Duration, bool) {
	if f != nil {
		if own, wakes := f.Wake(now); wakes && (!some || own < at) {
			return max(own, now), true
		}
	}
	return at, some
}
