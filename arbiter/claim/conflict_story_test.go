package claim_test

import (
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
)

// aboutAddressConflicts is what others say on the link, and what an operator says of it.
func (s *story) aboutAddressConflicts(w []string) error {
	switch rest := strings.Join(w[1:], " "); w[0] {
	case "strange": // an answer that nobody asked for: strange ADDRESS
		s.step(claim.Answered{AddressConflict: addressConflictAt(rest)})
	case "stranger": // answers each question from now on: stranger ADDRESS, or stranger gone
		s.addressConflict = strings.TrimSuffix(rest, "gone")
	case "strangers": // that the machine tells of
		s.say("strangers: %v", s.machine.AddressConflicts())
	case "insist":
		s.step(claim.Insisted{Until: s.now + 15*time.Second})
	default:
		return errNoVerb
	}
	return nil
}

func addressConflictAt(address string) claim.AddressConflict {
	return claim.AddressConflict{Address: address, Interface: "eth0", MAC: "02:00:00:00:00:99"}
}

// asked answers a question at once.
func (s *story) asked() {
	if s.addressConflict != "" {
		s.step(claim.Answered{AddressConflict: addressConflictAt(s.addressConflict)})
	}
}
