package sim

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// The judgement of comparisons. It knows each difference and its cause, which no daemon does.

// causes are those of a database's differences.
type causes struct {
	hints      []*hint
	alters     map[int]int // the index in hints of each write that is an ALTER
	damages    int
	unreadable time.Duration // until this true instant no daemon reaches another member's tables
	// handedOver is what the last primary's signals could show when it released the group after a
	// planned demotion. It is nil after any other release, and after a promotion.
	handedOver *contents
	// provedWrites are the unlogged writes of which a primary's report has reached the ledger.
	provedWrites []change
}

// compared is what the judgement remembers of one server's comparisons.
type compared struct {
	lastReading   string    // the token
	drained       *contents // what its signals could show when a planned demotion ended
	differed      string    // the id of its copy, if that has really differed from a primary's data
	damagesListed int       // how many damages there had been when its last comparison began
	onDrain       func()
	knownSince    time.Duration
	known         string // the id of its copy while its daemon reports a difference
}

// markNoted finds the statements that a daemon's note covers.
func (s *Server) markNoted(note []byte) {
	read, ok := parseReading(s.lastReading)
	if !ok || !bytes.Contains(note, []byte(s.lastReading)) {
		return
	}
	for _, h := range s.data.hints {
		covered := h.after.run == read.run && h.after.bypasses <= read.bypasses && h.after.alters <= read.alters
		h.noted = h.noted || h.on == s && covered
	}
}

// signalled is what only this server may have, because of statements that its signals can show.
func (s *Server) signalled() (c contents) {
	shows := func(event int) bool { h := s.data.hints[event]; return h.on == s && h.canShow() }
	for _, change := range s.Changes {
		if change.Cause == bypassed && shows(change.Event) {
			c.Changes = append(c.Changes, change)
		}
	}
	for _, column := range s.addedColumns() {
		if shows(column.Event) {
			c.Columns = append(c.Columns, column)
		}
	}
	return c
}

// lacks returns the tables in which c has something that this server doesn't get by replaying its log.
func (s *Server) lacks(c contents) (tables []string) {
	for _, change := range c.Changes {
		if !slices.Contains(s.Changes, change) {
			tables = append(tables, change.Table)
		}
	}
	for _, own := range s.addedColumns() {
		differs := func(o addedColumn) bool { return o.Write == own.Write && o.Salt != own.Salt }
		if slices.ContainsFunc(c.Columns, differs) {
			tables = append(tables, usersTable)
		}
	}
	return tables
}

// differingTables are those that replaying the log doesn't make equal.
func (s *Server) differingTables(o *Server) []string {
	tables := slices.Concat(s.lacks(contents{o.Changes, o.addedColumns()}), o.lacks(contents{Changes: s.Changes}))
	clientsRows := func(ids []int) []int { return slices.DeleteFunc(slices.Clone(ids), s.data.isHeartbeat) }
	if !slices.Equal(s.skipped, o.skipped) || !slices.Equal(clientsRows(s.unlogged), clientsRows(o.unlogged)) {
		tables = append(tables, ordersTable)
	}
	if s.tables != o.tables {
		tables = append(tables, "loaded")
	}
	return tables
}

// noteComparison is called when a daemon reads from another member's server.
func (s *Server) noteComparison(with *Server) {
	diverged := !prefix(s.log, with.log) && !prefix(with.log, s.log)
	if diverged || len(s.differingTables(with)) > 0 {
		s.differed = s.copy
	}
}

// judgeDifferences follows each command that the ledger has agreed to.
func (d *Data) judgeDifferences(c arbiter.Command) {
	switch c := c.(type) {
	case arbiter.Renew:
		if s := d.named(c.Boot.Node); s != nil && s.n.process != nil && s.n.process.mayDiffer() {
			s.judgeReport()
		}
	case arbiter.Release:
		if s := d.named(c.Boot.Node); s != nil && c.Group == d.group && d.record.Data.Primary == s.n.name {
			d.handedOver = s.drained
		}
	case arbiter.AcceptLoss:
		d.handedOver, d.provedWrites = nil, nil
		d.named(c.To).known = ""
	}
}

// judgeReport is that no equal data are reported as differing.
func (s *Server) judgeReport() {
	d, facts := s.data, s.reported()
	switch differs := facts.BreaksCode == problem.DataDiffer; {
	case differs && s.differed == "":
		d.w.fail("false alarm", "%s reports a difference, and its data were never compared with other ones", s.n.name)
	case differs && s.known == "":
		s.known, s.knownSince = s.differed, d.w.now
		d.w.audit.Differed++
	}
	if primary := d.named(d.record.Data.Primary); s.known != s.copy || primary != nil && primary != s &&
		len(s.differingTables(primary)) == 0 {
		s.known = ""
	}
	if facts.Doubts.Proved == 0 || d.record.Data.Primary != s.n.name {
		return
	}
	for _, c := range s.signalled().Changes {
		if h := d.hints[c.Event]; h.proved && h.noted && !slices.Contains(d.provedWrites, c) {
			d.provedWrites = append(d.provedWrites, c)
		}
	}
}

// noteDrained follows a planned demotion. A stop of the server or of the daemon can't wait for a comparison.
func (s *Server) noteDrained(p *Process) {
	if !p.stopping && s.stop.Load() == nil {
		s.drained = new(s.signalled())
	}
}

// judgePromotion is that no move reaches a server that is known to differ, and no planned move one
// that may.
func (s *Server) judgePromotion() {
	d, name := s.data, s.n.name
	handedOver := d.handedOver
	if d.handedOver, s.drained = nil, nil; d.promoted == s {
		return
	}
	switch {
	case handedOver != nil && len(s.lacks(*handedOver)) > 0:
		d.w.fail("same data", "a planned move reaches %s, which differs in %v", name, s.lacks(*handedOver))
	case s.known == s.copy:
		d.w.fail("same data", "%s is promoted, and has been proved to differ", name)
	case len(s.lacks(contents{Changes: d.provedWrites})) > 0:
		d.w.fail("same data", "%s is promoted, and lacks a write that was proved to be in no log", name)
	}
}

// whyKeepRows says why no automatic rebuild may replace this server's rows, or "".
func (s *Server) whyKeepRows() string {
	primary := s.data.named(s.data.record.Data.Primary)
	if own := primary.lacks(contents{Changes: s.signalled().Changes}); len(own) > 0 {
		return fmt.Sprintf("it has unlogged rows of its own in %v", own)
	}
	if s.unrewound || !prefix(s.log, primary.log) || s.lacksLogOf(primary) { // it can't continue anyway
		return ""
	}
	if s.known == s.copy && primary.loader != "" {
		return "the load has not ended"
	}
	for _, table := range s.differingTables(primary) {
		if s.hasOnlyLateDamage(primary, table) || table == ordersTable && s.lacksUnloggedRowsOf(primary) {
			continue
		}
		explains := func(c change) bool { return c.Table == table && c.Cause == bypassed && c.On == primary.n.name }
		if table != usersTable && !slices.ContainsFunc(primary.Changes, explains) {
			return "nothing on " + primary.n.name + " explains the difference in " + table
		}
	}
	return ""
}

// lacksUnloggedRowsOf reports whether clients have written to the primary while its log was off. Like a
// load, that is a recorded cause, and only the primary has those rows.
func (s *Server) lacksUnloggedRowsOf(primary *Server) bool {
	return slices.ContainsFunc(primary.unlogged, func(id int) bool {
		return !s.data.isHeartbeat(id) && !slices.Contains(s.unlogged, id)
	})
}

// hasOnlyLateDamage reports whether a table has come to differ since the last comparison began, without
// a sign of that on the primary.
func (s *Server) hasOnlyLateDamage(primary *Server, table string) bool {
	couldBeKnown := func(c change) bool {
		isLate := c.Cause == damaged && c.Key > s.damagesListed && (table == archiveTable || c.On == s.n.name)
		return c.Table == table && !isLate && slices.Contains(s.Changes, c) != slices.Contains(primary.Changes, c)
	}
	changes := slices.Concat(s.Changes, primary.Changes)
	return (table == archiveTable || table == legacyTable) && !slices.ContainsFunc(changes, couldBeKnown)
}

// undiscovered names a replica that differs from the primary, and doesn't say so; or it is "".
func (d *Data) undiscovered() string {
	primary := d.named(d.record.Data.Primary)
	for _, s := range d.servers {
		if tables := s.differingTables(primary); len(tables) > 0 && s.known != s.copy {
			return fmt.Sprintf("%s differs from %s in %v, and doesn't report that", s.n.name, primary.n.name, tables)
		}
	}
	return ""
}

// discovery is how long a difference may stay unknown: the background pass rests for a minute, and
// a replica may need one more after a rebuild of another.
const discovery = 3 * time.Minute

// settleDifferences lets the daemons find every difference, and the operator end those that they
// leave to her.
func (w *World) settleDifferences() {
	if w.plan.Differences == 0 {
		return
	}
	d := w.data[0]
	differs := func(s *Server) bool { return len(s.differingTables(d.named(d.record.Data.Primary))) > 0 }
	for end, well := w.now+discovery, 0; w.Found == "" && well < 5; well++ {
		if w.now > end {
			w.fail("liveness", "%s", cmp.Or(d.undiscovered(), w.audit.unwell(), "a known difference remains"))
		}
		w.tend()
		if w.runTo(w.now + time.Second); w.audit.unwell() != "" || slices.ContainsFunc(d.servers, differs) {
			well = -1
		}
	}
}
