package control

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

// Every member rehearses a takeover on its own server. The primary does too, because it needs the
// same statements to drop its standby, and because a replica may lack whatever the primary lacks.
// The result is reported, and decides which member is the standby. It prevents no failover.

const (
	// RehearsalLimit is how long one rehearsal may take.
	RehearsalLimit = 30 * time.Second
	// rehearseEvery is doubled on the primary. The driver repeats the costly parts less often.
	rehearseEvery = 5 * time.Second
	// confirmAfter is how long a replica gives the primary to find that it has a new fault too.
	confirmAfter = 3 * time.Second
	// maxRehearsalAge is how long a result counts while the later rehearsals end in errors.
	maxRehearsalAge = 2 * time.Minute
	// maxFindings keeps the report short.
	maxFindings = 16
)

// rehearsalState is what the machine remembers of the rehearsals on this server.
type rehearsalState struct {
	running bool
	// beganAt is of the last rehearsal, and foundBeganAt of the one that gave the findings.
	beganAt, foundBeganAt time.Duration

	serverStart string // the server's [dbstate.State.Started], to which the next nine fields belong
	nextAt      time.Duration
	foundAt     time.Duration // of the findings
	findings    []dbstate.Finding
	lastError   string
	// clients is the digest of the list that was rehearsed, and primaryLacks came with that list.
	clients      string
	primaryLacks []string
	isCutOff     bool
	// uncompared has the Needs that came with new clients, until the counterpart has rehearsed those.
	uncompared []string
	// unconfirmed has a replica's other new Needs, until its next rehearsal. A statement such as DROP
	// USER causes them on every member, and the replica may be the first to notice.
	unconfirmed []string

	// listed is the digest of the newest list of clients.
	listed string
	// counterpartReport is the last complete report of [Machine.findCounterpart]. It outlasts a
	// restart of that server.
	counterpartReport proof.Rehearsal
}

func (m *Machine) scheduleRehearsal(now time.Duration) {
	g, s, r := m.ledger, m.server, &m.rehearsal
	if other := m.findCounterpart().Rehearsal; other.Done {
		if g.isPrimary() && other.Lacks != r.counterpartReport.Lacks {
			r.nextAt = now
		}
		if r.counterpartReport = other; other.Clients == r.clients {
			r.uncompared = nil
		}
	}
	if !s.Up || s.Started == "" || r.running {
		return
	}
	if s.Started != r.serverStart {
		*r = rehearsalState{serverStart: s.Started, listed: r.listed, counterpartReport: r.counterpartReport}
	}
	inRole := g.isPrimary() || g.isStandby() || s.Source.IsValid()
	managed := !s.stop.Ordered && s.Recovery == "" && !g.Data.IsDetached()
	isDue := now >= r.nextAt || r.listed != r.clients && r.lastError == ""
	if inRole && managed && isDue && !m.upkeep.paused {
		r.running, r.beganAt = true, now
		m.emit(Rehearse{})
	}
}

// findCounterpart returns the server with which this one's rehearsal is compared. That is the
// primary or, on the primary, its standby.
func (m *Machine) findCounterpart() proof.Side {
	if g := m.ledger; g.isPrimary() {
		return g.serverOf(g.Data.Standby)
	}
	return m.ledger.serverOf(m.ledger.Data.Primary)
}

func (e Rehearsed) apply(m *Machine, now time.Duration) {
	r := &m.rehearsal
	r.running, r.nextAt, r.lastError = false, now+rehearseEvery, ""
	if m.ledger.isPrimary() {
		r.nextAt += rehearseEvery
	}
	if e.Err == nil {
		r.keepFindings(e, m.ledger.isPrimary())
		if r.foundAt, r.foundBeganAt = now, r.beganAt; len(r.unconfirmed) > 0 {
			r.nextAt = now + confirmAfter
		}
	} else if r.lastError = e.Err.Error(); r.foundAt == 0 {
		r.nextAt = now + CheckEvery
	}
	m.notifyIfFactsChanged(now)
}

// summarizeRehearsal returns the report for the other nodes, and the findings that count as
// problems.
func (m *Machine) summarizeRehearsal() (report proof.Rehearsal, problems []dbstate.Problem) {
	r, s := m.rehearsal, m.server
	switch {
	case !s.Up:
		return report, nil
	case r.foundAt == 0 || r.serverStart != s.Started || s.checkedAt-r.foundAt > maxRehearsalAge:
		why := "the rehearsal of a takeover has not finished: " + r.lastError
		report.Pending = arbiter.Brief(strings.TrimSuffix(why, ": "))
		return report, nil
	}
	report.Done, report.Clients = true, r.clients
	if theirs := m.findCounterpart().Rehearsal.Clients; r.isCutOff && theirs != "" && theirs != r.clients {
		report.Pending = "the list of clients to rehearse can't be fetched from the primary's cluster.port"
	}
	// A standby of release 0.5.0, or one without cluster.tls, shares no finding about a client.
	isAlone := r.clients != "" && r.counterpartReport.Clients == ""
	for _, f := range r.findings {
		// A missing table or library counts only if the counterpart is known to have it.
		stepFails := f.Needs == ""
		if !stepFails && m.isDelayed() { // it may not have replayed that yet
			continue
		}
		f.Warns = stepFails || r.counterpartReport.Done // otherwise it is only listed
		if stepFails && m.ledger.isPrimary() {
			f.Text += "; so the primary can't drop a failed standby, or switch over"
		} else if stepFails {
			f.Text += "; so the server can't be promoted"
		} else {
			hash := fmt.Sprintf("%08x ", crc32.ChecksumIEEE([]byte(f.Needs)))
			report.Lacks += hash
			// A counterpart that is down reports neither, so nothing waits for it.
			if !r.counterpartReport.Done && m.findCounterpart().Rehearsal.Pending != "" {
				report.Pending = "waiting for the primary's rehearsal"
			}
			isShared := strings.Contains(r.counterpartReport.Lacks, hash) || slices.Contains(r.primaryLacks, f.Needs)
			isUncompared := slices.Contains(r.uncompared, f.Needs) || isAlone && f.Code == problem.ClientRefused
			if isShared || m.ledger.isPrimary() && (!f.Warns || isUncompared) {
				continue
			}
			if f.Warns && slices.Contains(r.unconfirmed, f.Needs) {
				report.Pending = "waiting for the primary's rehearsal"
				continue
			}
		}
		if !slices.ContainsFunc(problems, func(p dbstate.Problem) bool { return p.Code == f.Code }) {
			problems = append(problems, f.Problem)
		}
	}
	if i := slices.IndexFunc(problems, func(p dbstate.Problem) bool { return p.Warns }); i >= 0 {
		report.Code, report.Failed, report.Remedy = problems[i].Code, arbiter.Brief(problems[i].Text), arbiter.Brief(problems[i].Remedy)
	}
	return report, problems
}
