package claim_test

import (
	"strings"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
)

// aboutDatabases are the verbs of stories about a database. "serves LIFE" is what the machine hears of its own server,
// "tells LIFE" what its session is to tell, and "entrust NODE" an operator's word. "detaches" is db detach, and "forgets-database" takes it out of the file. With a node in front, "serves LIFE" is
// what its beats say from now on, and "opens", "pairs NODE", "detaches" and "goes-alone" are what its daemon proposes.
func (s *story) aboutDatabases(w []string) error {
	g := s.ledger.Groups["g"]
	if len(w) > 1 {
		self := s.boot(w[0])
		switch w[1] {
		case "serves":
			s.served[w[0]] = strings.Join(w[2:], " ")
			return s.happens(s.renewalOf(w[0]))
		case "opens":
			return s.happens(arbiter.SetPrimary{Group: "g", Boot: self, Epoch: g.Epoch, RunID: s.served[w[0]], Position: "0-1-7"})
		case "pairs":
			return s.happens(arbiter.AddStandby{Group: "g", Boot: self, Epoch: g.Epoch, Standby: w[2], RunID: s.served[w[2]], Seen: g.Data.Serial})
		case "detaches":
			return s.happens(arbiter.Detach{Node: w[0], Group: "g", Epoch: g.Epoch, Operator: "ann"})
		case "goes-alone":
			return s.happens(arbiter.DropStandby{Group: "g", Boot: self, Epoch: g.Epoch})
		}
	}
	switch rest := strings.Join(w[1:], " "); w[0] {
	case "serves":
		s.served[s.cfg.Self.Node] = rest
		s.step(claim.Served{RunID: rest})
	case "replicates":
		s.step(claim.Replicating{})
	case "forgets-database": // the file of the next process has none
		s.cfg.Database = false
	case "tells":
		s.session.TellServers(servedAs(rest))
		s.stepSession(claim.Ticked{})
	case "detaches":
		return s.happens(arbiter.Detach{Node: s.cfg.Self.Node, Group: "g", Epoch: g.Epoch, Operator: "ann"})
	case "entrust":
		return s.happens(arbiter.AcceptLoss{Node: "arb", Group: "g", Epoch: g.Epoch, To: rest, Operator: "ann", Reason: "it was filled"})
	default:
		return errNoVerb
	}
	return nil
}

// servedAs is a node's report on its database server for the group g.
func servedAs(runID string) string {
	return arbiter.Servers(map[string]arbiter.Served{"g": {RunID: runID}})
}
