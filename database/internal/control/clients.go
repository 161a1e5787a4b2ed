package control

import (
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// FindClientSource returns the epoch in which this server has the clients, or else the member that
// has them. Both are zero during a move, and for a detached database.
func (m *Machine) FindClientSource() (epoch uint64, primary string) {
	switch g := m.ledger; {
	case m.isActivePrimary():
		return m.role.epoch, ""
	case g.isPrimary() || g.Data.IsDetached():
		return 0, ""
	}
	return 0, m.ledger.Data.Primary
}

func (e ClientsListed) apply(m *Machine, _ time.Duration) { m.rehearsal.listed = e.Digest }

// keepFindings takes the result of a rehearsal. The findings that the primary shares come last, so
// that the limit never drops one that counts in their favour.
func (r *rehearsalState) keepFindings(e Rehearsed) {
	var own, shared []dbstate.Finding
	var uncompared []string
	for _, f := range e.Found {
		if slices.Contains(e.PrimaryLacks, f.Needs) {
			shared = append(shared, f)
		} else {
			own = append(own, f)
		}
		isNew := !slices.ContainsFunc(r.findings, func(old dbstate.Finding) bool { return old.Needs == f.Needs })
		if isNew && e.Clients != r.clients || slices.Contains(r.uncompared, f.Needs) {
			uncompared = append(uncompared, f.Needs)
		}
	}
	r.findings = append(own, shared...)[:min(len(e.Found), maxFindings)]
	r.clients, r.primaryLacks, r.uncompared = e.Clients, e.PrimaryLacks, uncompared
}
