package control

import (
	"slices"
	"time"

	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/database/dbstate"
)

// FindClientSource returns the epoch in which this server has the clients, or else the member that
// has them. Both are zero during a move, and for a detached database.
func (m *Machine) FindClientSource() (epoch uint64, primary string) {
	switch g := m.ledger; {
	case m.isPromotedForLease() && !g.Data.IsDetached():
		return m.role.epoch, ""
	case g.isPrimary() || g.Data.IsDetached():
		return 0, ""
	}
	return 0, m.ledger.Data.Primary
}

func (e ClientsListed) apply(m *Machine, _ time.Duration) { m.rehearsal.listed = e.Digest }

// keepFindings takes the result of a rehearsal. The findings that the primary shares come last, so
// that the limit never drops one that counts in their favour.
func (r *rehearsalState) keepFindings(e Rehearsed, isPrimary bool) {
	var own, shared []dbstate.Finding
	var uncompared, unconfirmed []string
	for _, f := range e.Found {
		if slices.Contains(e.PrimaryLacks, f.Needs) {
			shared = append(shared, f)
		} else {
			own = append(own, f)
		}
		isNew := !slices.ContainsFunc(r.findings, func(old dbstate.Finding) bool { return old.Needs == f.Needs })
		if isNew && e.Clients != r.clients || slices.Contains(r.uncompared, f.Needs) {
			uncompared = append(uncompared, f.Needs)
		} else if isNew && f.Needs != "" && r.foundAt != 0 && !isPrimary {
			unconfirmed = append(unconfirmed, f.Needs)
		}
	}
	r.findings = append(own, shared...)[:min(len(e.Found), maxFindings)]
	r.clients, r.primaryLacks, r.uncompared, r.unconfirmed = e.Clients, e.PrimaryLacks, uncompared, unconfirmed
	r.isCutOff = e.IsCutOff
}

// noteClientsOfPrimary follows the ledger. A primary of release 0.5.0 serves without a report, and
// leaves nothing to expect.
func (m *Machine) noteClientsOfPrimary() {
	switch g := m.ledger; {
	case g.Data.IsDetached():
		m.clients = clients.Return{}
	case g.isPrimary() && g.DismissedEpoch != 0 && g.DismissedEpoch == m.clients.Report().Epoch:
		m.clients.Dismiss()
	case !g.isPrimary() && g.Data.Epoch != 0:
		p := g.serverOf(g.Data.Primary)
		if p.Clients.Epoch == g.Data.Epoch || p.Clients.Epoch == 0 && p.HasHeartbeat {
			p.Clients.Epoch = g.Data.Epoch
			m.clients.NotePrimary(p.Node, p.Clients)
		}
	}
}

// isOpenForClients reports whether a client could connect to this server, and write.
func (m *Machine) isOpenForClients() bool {
	return m.isActivePrimary() && m.ledger.Up && m.server.Up && m.server.Writable
}

func (e ClientsSampled) apply(m *Machine, now time.Duration) {
	if !m.isOpenForClients() && !e.Activity.LoggedIn.Any() { // a client can be quicker than the reports
		return
	}
	was := m.clients.Report()
	m.clients.Observe(now, e.Activity)
	is := m.clients.Report()
	if is != was {
		m.notifyIfFactsChanged(now)
	}
	if is.State != was.State && (is.State == clients.Missing || was.State == clients.Missing) {
		m.emit(LogClients{Missing: is.State == clients.Missing, LastOn: was.LastOn})
	}
}

func (e ClientsResumed) apply(m *Machine, _ time.Duration) { m.clients = clients.Resume(e.Saved) }

// SavedClients returns what [ClientsResumed] needs in the next process.
func (m *Machine) SavedClients() clients.Saved { return m.clients.Saved() }
