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

// errNoVerb says that a verb is not of watchdogs.
var errNoVerb = errors.New("unknown verb")

// hard is a watchdog that proves something.
var hard = arbiter.Watchdog{Device: "iTCO", TimeoutMS: 1000, Hard: true}

// aboutWatchdogs is what happens to a watchdog, and what a session is to tell of it.
func (s *story) aboutWatchdogs(w []string) error {
	rest := strings.Join(w[1:], " ")
	switch w[0] {
	case "watchdog": // of one second, perhaps with a lease of a former process
		covered := time.Duration(0)
		if len(w) > 1 {
			left, err := time.ParseDuration(w[1])
			if err != nil {
				return err
			}
			covered = s.now + left
		}
		s.watchdog = claim.NewWatchdog(ttl, time.Second, covered)
		s.stepWatchdog(claim.Ticked{})
	case "need": // permit, grip, untold, ending, hung
		n := claim.Need{Permit: slices.Contains(w, "permit"), Grip: slices.Contains(w, "grip"), Untold: slices.Contains(w, "untold"), Ending: slices.Contains(w, "ending")}
		if slices.Contains(w, "hung") {
			n.Hung = "db"
		}
		s.stepWatchdog(n)
	case "renewed": // by a beat that was sent so long ago
		ago, err := time.ParseDuration(w[1])
		if err != nil {
			return err
		}
		s.stepWatchdog(claim.Renewed{Sent: s.now - ago})
	case "opened":
		d := claim.Device{Name: "iTCO", Timeout: time.Second, Hard: !slices.Contains(w, "soft"), Stops: !slices.Contains(w, "nowayout")}
		s.stepWatchdog(claim.Opened{Device: d, Err: failure(rest)})
	case "fed":
		s.stepWatchdog(claim.Fed{Err: failure(rest)})
	case "closed":
		s.stepWatchdog(claim.Closed{Err: failure(rest)})
	case "tell": // the session: hard, or none
		tells := arbiter.Watchdog{}
		if w[1] == "hard" {
			tells = hard
		}
		s.say("new: %v, untold: %v", s.session.Tell(tells), s.session.Untold())
		s.stepSession(claim.Ticked{})
	case "untold":
		s.say("untold: %v", s.session.Untold())
	default:
		return fmt.Errorf("%w %q", errNoVerb, w[0])
	}
	return nil
}

// stepWatchdog steps the watchdog and says what it does and why. Feeding is done at once, unless a
// story does that by hand.
func (s *story) stepWatchdog(e claim.Event) {
	actions := s.watchdog.Step(s.now, e)
	for _, a := range actions {
		s.say("-> %v", a)
	}
	v := s.watchdog.View()
	line := "watchdog " + coded(v.ReasonCode, v.Reason)
	if v.Trouble != "" {
		line += " (" + v.Trouble + ")"
	}
	if s.watchdog.Tells().Armed() {
		line += ", and tells so"
	}
	if line != s.said {
		s.said = line
		s.say("%s", line)
	}
	for _, a := range actions {
		if _, feed := a.(claim.FeedWatchdog); feed && s.auto["feeding"] {
			s.stepWatchdog(claim.Fed{})
		}
	}
}
