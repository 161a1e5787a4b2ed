package claim

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// Behind a group may be a database. Then the group is only for a node that has every acknowledged write: the ledger says who
// that is ([arbiter.Data]). It counts only for the life that the node's server had then.

// Served says which life the database server of this node has behind the group; "" while it is down. See [arbiter.Served].
type Served struct{ RunID string }

func (Served) event() {}

// Replicating says that this node's server is proved to be a healthy replica of the primary. That ends
// what the status shows of an earlier promotion that failed. No guarantee depends on it.
type Replicating struct{}

func (Replicating) event() {}

// whyNoData says why this node may not ask for the group because of the database behind it, if so.
func (f *facts) whyNoData() reason {
	name := f.near.DataIn(f.cfg.Group, f.cfg.Addresses) // the file may have a new name for it
	switch known := f.rec.Groups[name].Data.Known(); {
	case !known && !f.cfg.Database:
		return reason{}
	case !f.cfg.Database && !f.rec.Groups[name].Data.IsDetached():
		return because(problem.OtherFile, "the group has a database, but this node's configuration has none")
	}
	if err := f.rec.MayWrite(name, f.cfg.Self.Node, f.runID); err != nil {
		return reasonOf(problem.Of(err, problem.MayLackWrites))
	}
	return reason{}
}

// lacksData says why the group is held in vain, or "": since it was taken this node's server restarted, or an operator said that
// another node has the data. A server that is down may come back as it was.
func (f *facts) lacksData() string {
	data := f.group.Data
	if !f.cfg.Database || !data.Known() || !f.mine() || f.runID == "" && data.Standby == f.cfg.Self.Node {
		return ""
	}
	if err := f.rec.MayWrite(f.cfg.Group, f.cfg.Self.Node, f.runID); err != nil {
		return err.Error()
	}
	return ""
}

// leavesOpen reports whether the database server here may accept writes, and nothing closes it: the database was taken out of
// this node's file while it was the writer. So the group is never given back as clean.
func (f *facts) leavesOpen() bool {
	data := f.group.Data
	return !f.cfg.Database && data.Primary == f.cfg.Self.Node && data.Epoch > 0 && !data.IsDetached()
}

// movesInVain reports whether the group is held here, and can't go where it was moved: that node can't have the database any more, or
// nobody would close the one here.
func (f *facts) movesInVain() bool {
	next := f.group.Next
	return f.mine() && next != "" && next != f.cfg.Self.Node && (f.leavesOpen() || !f.maySucceed(next))
}

// orElse says what ends the suspicion of a former boot of this node, besides an operator: a peer's fence, where there is one that may
// take the group, or its power cycle.
func (f *facts) orElse() string {
	if data := f.from.Data; data.Known() && (data.Standby == "" || !f.maySucceed(data.Standby)) {
		if WhyNoCycle(f.rec, f.cfg.Self.Node) == "" {
			return "wait until another member power-cycles this node, or, if no other instance of this machine is running"
		}
		return "if the previous boot has certainly stopped"
	}
	return "wait until another member fences this node, or"
}

// maySucceed reports whether another node may have the group's database, as far as it told of its server.
func (f *facts) maySucceed(node string) bool {
	told, _ := f.rec.Nodes[node].Server(f.cfg.Group)
	return !f.group.Data.Known() || f.rec.MayWrite(f.cfg.Group, node, told.RunID) == nil
}

// TellServers says which database servers the ledger should know to be here, as [arbiter.Servers] writes them, and reports
// whether that is new.
func (s *Session) TellServers(servers string) bool {
	changed := s.servers != servers
	s.servers = servers
	return changed
}

// ReportEvery has the session beat at least that often, for reports that others take as fresh. With
// 0 only the ttl counts.
func (s *Session) ReportEvery(every time.Duration) { s.reportEvery = every }

// renewEvery is the time between two renewals.
func (s *Session) renewEvery() time.Duration {
	if s.reportEvery > 0 {
		return min(RenewInterval(s.ttl), s.reportEvery)
	}
	return RenewInterval(s.ttl)
}

// hasNewRunID reports whether a local server's run ID differs from the one in the ledger. Other
// nodes wait for the new one, because a server can't become the standby under an unreported run ID.
func (s *Session) hasNewRunID() bool {
	return !arbiter.SameRunIDs(s.servers, s.former().Servers)
}
