package control

import (
	"maps"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
)

// ledgerView is the group's state in the ledger, with what the machine derives from it.
type ledgerView struct {
	dbstate.GroupState

	servers            []proof.Side // of Members, parsed once for the many decisions that read them
	promotionPositions []string     // of [arbiter.Data.PastPromotions], likewise
}

func (e Recorded) apply(m *Machine, _ time.Duration) {
	was, g := m.ledger, ledgerView{GroupState: e.GroupState}
	if g.servers = was.servers; g.Data != was.Data || !slices.Equal(g.Members, was.Members) {
		g.servers = nil // copies of the machine share the old slice
		for _, member := range g.Members {
			g.servers = append(g.servers, g.serverOf(member.Node))
		}
	}
	if g.promotionPositions = was.promotionPositions; g.Data.Promotions != was.Data.Promotions {
		g.promotionPositions = nil
		for _, p := range g.Data.PastPromotions() {
			g.promotionPositions = append(g.promotionPositions, p.Position)
		}
	}
	m.ledger = g
	m.noteClientsOfPrimary()
	m.noteJobRequests(was.JobRequests)
	if g.Data.Primary != was.Data.Primary {
		m.beginRejoin(was)
	}
	reported := g.Data.Primary != was.Data.Primary || !slices.Equal(g.Members, was.Members)
	if reported {
		m.trust.primaryLacksData = !g.isPrimary() && g.serverOf(g.Data.Primary).Lacks != ""
	}
	if g.mayLoseHistory() {
		m.trust.gap.recordGap()
	}
	if was.Self == "" || !reflect.DeepEqual(was.buildExpect(), g.buildExpect()) {
		expect := g.buildExpect()
		if expect.Unfenced = m.Unfenced; !m.Never {
			expect.AloneAfter = m.AloneAfter
		}
		m.emit(Expect{expect})
	}
	recordChanged := g.Data.Serial != was.Data.Serial || g.Data.Copies != was.Data.Copies || g.Failsafe != was.Failsafe
	requestsChanged := g.Wanted != was.Wanted || g.DismissedEpoch != was.DismissedEpoch ||
		!maps.Equal(g.CheckRequests, was.CheckRequests)
	if recordChanged || requestsChanged || reported && g.summarizeReports() != was.summarizeReports() {
		m.emit(CheckNow{})
	}
}

// GroupState returns the group's state in the ledger.
func (m *Machine) GroupState() dbstate.GroupState { return m.ledger.GroupState }

// Primary returns the primary that the ledger names.
func (m *Machine) Primary() dbstate.Peer {
	primary, _ := m.ledger.findMember(m.ledger.Data.Primary)
	return primary.Peer
}

// Side returns a member's server as its daemon last reported it.
func (m *Machine) Side(node string) proof.Side { return m.ledger.serverOf(node) }

// serverOf returns a member's server as its daemon last reported it.
func (g ledgerView) serverOf(node string) proof.Side {
	if i := slices.IndexFunc(g.servers, func(s proof.Side) bool { return s.Node == node }); i >= 0 {
		return g.servers[i]
	}
	m, _ := g.findMember(node)
	report := m.Report
	report.RunID = m.RunID
	return proof.SideOf(node, report, g.Data, m.Fresh)
}

func (g ledgerView) findMember(name string) (dbstate.Member, bool) {
	i := slices.IndexFunc(g.Members, func(m dbstate.Member) bool { return m.Node == name })
	if i < 0 {
		return dbstate.Member{}, false
	}
	return g.Members[i], true
}

func (g ledgerView) isPrimary() bool { return g.Data.Primary == g.Self }
func (g ledgerView) isStandby() bool { return g.Data.Standby == g.Self }

// hasStandby reports whether this node is the last primary, and its standby may take over.
func (g ledgerView) hasStandby() bool { return g.isPrimary() && g.Data.Standby != "" }

// hasIntactStandby also requires that the standby has reported no restart.
func (g ledgerView) hasIntactStandby() bool {
	standby, _ := g.findMember(g.Data.Standby)
	return g.hasStandby() && standby.RunID == g.Data.RunID
}

// combineReports puts this primary's own facts beside a member's report, for package proof to
// judge.
func (g ledgerView) combineReports(own proof.Facts, node string) proof.Pair {
	primary := proof.Side{Node: g.Self, Facts: own, Reports: true, Fresh: true, Trusted: true}
	m, _ := g.findMember(node)
	return proof.Pair{
		Primary: primary, Standby: g.serverOf(node), Serial: g.Data.Serial, RunID: g.Data.RunID, Outdated: m.Outdated,
	}
}

// summarizeReports returns a text that changes when a member reports something that this node must
// act on.
func (g ledgerView) summarizeReports() (all string) {
	if len(g.Members) > 2 {
		all = g.serverOf(g.Data.Primary).Nominee
	}
	if !g.isPrimary() && g.Data.Standby == "" && g.serverOf(g.Data.Primary).Waits {
		all += " waits"
	}
	if doubts := g.serverOf(g.Data.Primary).Doubts; !g.isPrimary() && doubts.Newest() != 0 {
		all += " " + strconv.FormatUint(doubts.Newest(), 10)
	}
	for _, m := range g.Members {
		if m.Node != g.Self && g.isPrimary() {
			all += m.RunID + m.Ineligible + m.Unready + g.serverOf(m.Node).Gist()
		}
	}
	return all
}

// buildExpect lists what the driver must know of the other members.
func (g ledgerView) buildExpect() (e dbstate.Expected) {
	shutsOut := g.isPrimary() && g.hasThirdMember()
	for _, m := range g.Members {
		if m.Node == g.Self {
			continue
		}
		e.Members = append(e.Members, m.Peer)
		if shutsOut && g.mayAcknowledge(m) {
			e.MayAcknowledge = append(e.MayAcknowledge, m.Peer)
		}
	}
	if standby, _ := g.findMember(g.Data.Standby); g.isPrimary() {
		e.Standby = standby.Peer
	}
	e.Deposed = g.Data.Former == g.Self && !g.isPrimary() || g.Data.Fork(g.Self) != ""
	if g.Data.Clean {
		e.Fork = g.Data.Position
	}
	e.Promotions, e.HandedOver = g.promotionPositions, g.HandedOver && g.Epoch != 0
	return e
}
