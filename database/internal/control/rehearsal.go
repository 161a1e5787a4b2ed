package control

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/proof"
)

// Every member rehearses a takeover on its own server. The primary does too, because it needs the
// same statements to drop its standby, and because a replica may lack whatever the primary lacks.
// The result is only reported. No step, drop or failover depends on it.

const (
	// RehearsalLimit is how long one rehearsal may take.
	RehearsalLimit = 30 * time.Second
	// rehearseEvery is doubled on the primary. The driver repeats the costly parts less often.
	rehearseEvery = 5 * time.Second
	// rehearsalLasts is how long a result counts while the later rehearsals end in errors.
	rehearsalLasts = 2 * time.Minute
	// mostFindings keeps the report short.
	mostFindings = 16
)

type rehearsal struct {
	running bool
	started string // the server's [dbstate.State.Started], to which the next four fields belong
	next    time.Duration
	at      time.Duration // of the findings
	found   []dbstate.Finding
	err     string // of the last attempt

	// other is the last complete report of the primary or, on the primary, of its standby. It outlasts
	// a restart of that server.
	other proof.Rehearsal
}

func (m *Machine) scheduleRehearsal(now time.Duration) {
	g, s, r := m.ledger, m.server, &m.rehearsal
	if other := m.counterpart().Rehearsal; other.Done {
		r.other = other
	}
	if !m.Rehearses || !s.Up || s.Started == "" || r.running {
		return
	}
	if s.Started != r.started {
		*r = rehearsal{started: s.Started, other: r.other}
	}
	inRole := g.isPrimary() || g.isStandby() || s.Source.IsValid()
	if inRole && now >= r.next && !m.upkeep.paused && !s.stop.Ordered && s.Recovery == "" && !g.Data.IsDetached() {
		r.running = true
		m.emit(Rehearse{})
	}
}

func (m *Machine) counterpart() proof.Side {
	if g := m.ledger; g.isPrimary() {
		return g.side(g.Data.Partner)
	}
	return m.ledger.side(m.ledger.Data.Writer)
}

func (e Rehearsed) apply(m *Machine, now time.Duration) {
	r := &m.rehearsal
	r.running, r.next, r.err = false, now+rehearseEvery, ""
	if m.ledger.isPrimary() {
		r.next += rehearseEvery
	}
	if e.Err == nil {
		r.at, r.found = now, e.Found[:min(len(e.Found), mostFindings)]
	} else if r.err = e.Err.Error(); r.at == 0 {
		r.next = now + CheckEvery
	}
	m.announce(now)
}

// rehearsed returns the report, and the findings that count.
func (m *Machine) rehearsed() (report proof.Rehearsal, problems []dbstate.Problem) {
	r, s := m.rehearsal, m.server
	switch {
	case !m.Rehearses || !s.Up:
		return report, nil
	case r.at == 0 || r.started != s.Started || s.at-r.at > rehearsalLasts:
		report.Pending = arbiter.Brief(strings.TrimSuffix("the rehearsal of a takeover has not finished: "+r.err, ": "))
		return report, nil
	}
	report.Done = true
	for _, f := range r.found {
		f.Warns = f.Needs == "" || r.other.Done // otherwise it is only listed, as beside an older release
		if f.Needs == "" && m.ledger.isPrimary() {
			f.Text += "; so the primary can't drop a failed standby, or switch over"
		} else if f.Needs == "" {
			f.Text += "; so the server can't be promoted"
		} else {
			hash := fmt.Sprintf("%08x ", crc32.ChecksumIEEE([]byte(f.Needs)))
			report.Lacks += hash
			if !r.other.Done && m.counterpart().Rehearsal.Pending != "" { // an older release reports neither
				report.Pending = "waiting for the primary's rehearsal"
			}
			if strings.Contains(r.other.Lacks, hash) || !f.Warns && m.ledger.isPrimary() {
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
