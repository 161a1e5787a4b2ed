package control

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/proof"
)

// Standing is the group's state in the ledger, with what the machine derives from it.
type Standing struct {
	dbstate.Standing

	sides     []proof.Side // of Members, parsed once for the many decisions that read them
	positions []string     // of [arbiter.Data.PastPromotions], likewise
}

// Member is one node that may hold the group.
type Member = dbstate.Member

func (e Recorded) apply(m *Machine, _ time.Duration) {
	was, g := m.ledger, Standing{Standing: e.Standing}
	if g.sides = was.sides; g.Data != was.Data || !slices.Equal(g.Members, was.Members) {
		g.sides = nil // copies of the machine share the old slice
		for _, member := range g.Members {
			g.sides = append(g.sides, g.side(member.Node))
		}
	}
	if g.positions = was.positions; g.Data.Promotions != was.Data.Promotions {
		g.positions = nil
		for _, p := range g.Data.PastPromotions() {
			g.positions = append(g.positions, p.Position)
		}
	}
	m.ledger = g
	if g.Data.Writer != was.Data.Writer {
		m.noteMove(was)
	}
	reported := g.Data.Writer != was.Data.Writer || !slices.Equal(g.Members, was.Members)
	if reported {
		m.trust.primaryLacks = !g.isPrimary() && g.side(g.Data.Writer).Lacks != ""
	}
	if g.losesHistory() {
		m.trust.gap.note()
	}
	if was.Self == "" || !reflect.DeepEqual(was.expected(), g.expected()) {
		expect := g.expected()
		if expect.Unfenced = m.Unfenced; !m.Never {
			expect.AloneAfter = m.AloneAfter
		}
		m.emit(Expect{expect})
	}
	if g.Data.Serial != was.Data.Serial || g.Data.Copies != was.Data.Copies || reported && g.gists() != was.gists() ||
		g.Failsafe != was.Failsafe || g.Wanted != was.Wanted || !maps.Equal(g.CheckRequests, was.CheckRequests) {
		m.emit(CheckNow{})
	}
}

// Standing returns the group's state in the ledger.
func (m *Machine) Standing() dbstate.Standing { return m.ledger.Standing }

// Primary returns the primary that the ledger names.
func (m *Machine) Primary() dbstate.Peer {
	primary, _ := m.ledger.member(m.ledger.Data.Writer)
	return primary.Peer
}

// Side returns a member's server as its daemon last reported it.
func (m *Machine) Side(node string) proof.Side { return m.ledger.side(node) }

func (g Standing) side(node string) proof.Side {
	if i := slices.IndexFunc(g.sides, func(s proof.Side) bool { return s.Node == node }); i >= 0 {
		return g.sides[i]
	}
	m, _ := g.member(node)
	report := m.Report
	report.Life = m.Life
	return proof.SideOf(node, report, g.Data, m.Fresh)
}

func (g Standing) member(name string) (Member, bool) {
	i := slices.IndexFunc(g.Members, func(m Member) bool { return m.Node == name })
	if i < 0 {
		return Member{}, false
	}
	return g.Members[i], true
}

func (g Standing) isPrimary() bool { return g.Data.Writer == g.Self }
func (g Standing) isStandby() bool { return g.Data.Partner == g.Self }

// hasStandby reports whether this node is the last primary, and its standby may take over.
func (g Standing) hasStandby() bool { return g.isPrimary() && g.Data.Partner != "" }

// hasIntactStandby also requires that the standby has reported no restart.
func (g Standing) hasIntactStandby() bool {
	standby, _ := g.member(g.Data.Partner)
	return g.hasStandby() && standby.Life == g.Data.Life
}

// pair combines this primary's own facts with a member's report.
func (g Standing) pair(own proof.Facts, node string) proof.Pair {
	primary := proof.Side{Node: g.Self, Facts: own, Reports: true, Fresh: true, Trusted: true}
	m, _ := g.member(node)
	return proof.Pair{Writer: primary, Partner: g.side(node), Serial: g.Data.Serial, Life: g.Data.Life, Outdated: m.Outdated}
}

// gists changes when a member reports something that this node must act on.
func (g Standing) gists() (all string) {
	if len(g.Members) > 2 {
		all = g.side(g.Data.Writer).Nominee
	}
	if !g.isPrimary() && g.Data.Partner == "" && g.side(g.Data.Writer).Waits {
		all += " waits"
	}
	for _, m := range g.Members {
		if m.Node != g.Self && g.isPrimary() {
			all += m.Life + m.Unfit + g.side(m.Node).Gist()
		}
	}
	return all
}

func (g Standing) expected() (e dbstate.Expected) {
	shutsOut := g.isPrimary() && g.knowsNominees()
	for _, m := range g.Members {
		if m.Node == g.Self {
			continue
		}
		e.Members = append(e.Members, m.Peer)
		if shutsOut && g.mayAcknowledge(m) {
			e.MayAcknowledge = append(e.MayAcknowledge, m.Peer)
		}
	}
	if standby, _ := g.member(g.Data.Partner); g.isPrimary() {
		e.Partner = standby.Peer
	}
	e.Deposed = g.Data.Former == g.Self && !g.isPrimary() || g.Data.Fork(g.Self) != ""
	if g.Data.Clean {
		e.Fork = g.Data.Position
	}
	e.Promotions = g.positions
	return e
}
