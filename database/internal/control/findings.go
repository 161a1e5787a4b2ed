package control

import (
	"cmp"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/verification"
	"github.com/solevip/solevip/internal/problem"
)

// What does the machine know of a copy after a restart?
//
// Whatever forbids trusting or replacing a copy must last as long as that copy, because the evidence
// may be gone after a restart. The keeper saves [Machine.Findings] in a note in the data directory,
// and returns them in [NoteRead]. A finding ends with the copy, or as its field says.

// Findings are the part of the machine's state that belongs to the data directory.
type Findings struct {
	// Errant is the error of the last comparison that found errant transactions. It ends when a
	// comparison finds none, or when the ledger names this node as the primary.
	Errant Outcome
	// OnlyCopy says why the server may have data that neither the primary nor any log has. It ends when
	// the Surplus of tables is gone, or with Errant if there is no surplus. A promotion and an
	// operator's word end it too.
	OnlyCopy string
	Surplus  int
	// Matched is the number of tables when they last matched the primary's.
	Matched int
	// Missed says why writes may have been left out. It ends when the ledger knows.
	Missed string
	// Breach is the serial of the ledger's record, if the standby that it names may lack writes.
	Breach uint64
	// Verification is what is known of the comparisons with the primary's data.
	Verification verification.Saved
}

// NoteRead brings the findings in the note of a copy. It precedes the first [Observed] of that copy.
// It doesn't use the time.
type NoteRead struct {
	Copy string
	Findings
	Err error
}

// findingsFile is what the machine knows of the file with the findings, from the last [NoteRead].
type findingsFile struct {
	copyID       string
	readErr      error
	breachSerial uint64 // [Findings.Breach], until it can be compared with the ledger's record
}

// onlyCopyFinding says that a replica may have data that exist nowhere else: see
// [Findings.OnlyCopy].
type onlyCopyFinding struct {
	why           string
	surplusTables int // how many more it has than the primary
	mostTables    int // the most that the server has had since its replay ended for good
}

// Findings returns what the note of the current copy must contain.
func (m *Machine) Findings() Findings {
	r := m.replica
	f := Findings{
		Errant: r.errant, OnlyCopy: r.onlyCopy.why, Surplus: r.onlyCopy.surplusTables, Matched: r.matchedTables,
		Missed: m.Missed(), Breach: m.trust.findingsFile.breachSerial, Verification: m.verification.Saved(),
	}
	if m.standby.mayLackWrites {
		f.Breach = m.ledger.Data.Serial
	}
	return f
}

// What the machine has found itself is newer than the note.
func (e NoteRead) apply(m *Machine, _ time.Duration) {
	r := &m.replica
	if was := m.trust.findingsFile.copyID; was != "" && was != e.Copy {
		r.copyState = copyState{}
	}
	m.trust.findingsFile = findingsFile{e.Copy, e.Err, e.Breach}
	m.verification.Restore(e.Copy, e.Verification)
	if r.errant.Err == nil {
		r.errant = e.Errant
	}
	if r.onlyCopy.why == "" {
		r.onlyCopy = onlyCopyFinding{why: e.OnlyCopy, surplusTables: e.Surplus}
	}
	r.matchedTables = cmp.Or(r.matchedTables, e.Matched)
	m.trust.recalledMissedWrites = cmp.Or(m.trust.recalledMissedWrites, e.Missed)
}

// updateFindings takes a check, and returns the problems that follow from the findings.
func (m *Machine) updateFindings(s dbstate.State) []dbstate.Problem {
	g, r, n := m.ledger, &m.replica, &m.trust.findingsFile
	if g.Data.Primary != "" && n.breachSerial != 0 {
		isSameStandby := g.hasStandby() && g.Data.Serial == n.breachSerial
		m.standby.mayLackWrites, n.breachSerial = m.standby.mayLackWrites || isSameStandby, 0
	}
	if g.isPrimary() || g.Data.IsDetached() {
		r.errant = Outcome{}
	}
	reported := dbstate.FirstProblem(s, func(p dbstate.Problem) bool { return p.Code == problem.OnlyCopy })
	switch {
	case g.isPrimary() && g.Data.Epoch != 0:
		r.onlyCopy = onlyCopyFinding{}
	case r.onlyCopy.surplusTables > 0:
	case reported != "" || m.Errant() == nil:
		r.onlyCopy = onlyCopyFinding{why: reported}
	}
	if !m.mayBeOnlyCopy() || reported != "" {
		return nil
	}
	return []dbstate.Problem{{Code: problem.OnlyCopy, Text: r.onlyCopy.why, Remedy: dbstate.SaveOnlyCopy, Warns: true}}
}

// mayBeOnlyCopy reports whether this replica has data that neither the primary nor any log has.
func (m *Machine) mayBeOnlyCopy() bool {
	return m.replica.onlyCopy.why != "" && !m.ledger.isPrimary() && !m.ledger.Data.IsDetached()
}

// Vouched says that the ledger trusts this node's copy on an operator's word. It doesn't use the time.
type Vouched struct{}

func (Vouched) apply(m *Machine, _ time.Duration) {
	m.replica.onlyCopy = onlyCopyFinding{}
	m.verification.RecordVouch(m.viewForVerification())
}
