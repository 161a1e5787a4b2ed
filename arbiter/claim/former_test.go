package claim_test

import (
	"strings"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
)

// aboutFormer are the verbs of stories in which a node loses its state directory: "life NODE
// INCARNATION" is what it is from then on, "NODE answers" has it answer for its former daemon, and
// "restored NODES" begins the ledger anew while these ran. "alone GROUP=ADDRESSES" begins its
// session, which knows that no former daemon runs there; with "beside" one may. "sealed" and
// "imported" are the steps of a ledger's move.
func (s *story) aboutFormer(w []string) error {
	if len(w) == 2 && w[1] == "answers" {
		return s.happens(arbiter.Succeed{Boot: s.boot(w[0]), Groups: []string{"g"}})
	}
	switch w[0] {
	case "life":
		if s.incarnations == nil {
			s.incarnations = map[string]string{}
		}
		s.incarnations[w[1]] = w[2]
		if s.machine != nil && s.cfg.Self.Node == w[1] { // its next daemon
			s.cfg.Self = s.boot(w[1])
			return s.restart(nil)
		}
	case "alone", "beside":
		s.session = claim.NewSession(s.cfg.Self, "", ttl, margin)
		s.session.Exclusive, s.session.Groups = w[0] == "alone", map[string]string{}
		for _, group := range w[1:] {
			name, addresses, _ := strings.Cut(group, "=")
			s.session.Groups[name] = arbiter.Addresses(strings.Split(addresses, ",")...)
		}
		s.stepSession(claim.Seen{Record: s.ledger})
	case "restored": // from a backup, while these nodes ran
		s.ledger = arbiter.Restored(s.ledger).Await(w[1:]...)
		s.ledger.Index++
		s.see()
	case "emptied": // and confirmed
		s.ledger = arbiter.Restored(arbiter.Record{Index: s.ledger.Index + 1, Version: s.ledger.Version}, "g")
		s.see()
	case "sealed":
		return s.happens(arbiter.Seal{Node: "arb", ID: "s1", Operator: "ann"})
	case "imported": // its own export
		return s.happens(arbiter.Import{Node: "arb", Record: arbiter.Imported(s.ledger, "i1")})
	default:
		return errNoVerb
	}
	return nil
}
