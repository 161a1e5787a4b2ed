package claim_test

import (
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
)

// aboutStrangers is what others say on the link, and what an operator says of it.
func (s *story) aboutStrangers(w []string) error {
	switch rest := strings.Join(w[1:], " "); w[0] {
	case "strange": // an answer that nobody asked for: strange ADDRESS
		s.step(claim.Answered{Stranger: strangerAt(rest)})
	case "stranger": // answers each question from now on: stranger ADDRESS, or stranger gone
		s.stranger = strings.TrimSuffix(rest, "gone")
	case "strangers": // that the machine tells of
		s.say("strangers: %v", s.machine.Strangers())
	case "insist":
		s.step(claim.Insisted{Until: s.now + 15*time.Second})
	default:
		return errNoVerb
	}
	return nil
}

func strangerAt(address string) claim.Stranger {
	return claim.Stranger{Address: address, Interface: "eth0", MAC: "02:00:00:00:00:99"}
}

// asked answers a question at once.
func (s *story) asked() {
	if s.stranger != "" {
		s.step(claim.Answered{Stranger: strangerAt(s.stranger)})
	}
}
