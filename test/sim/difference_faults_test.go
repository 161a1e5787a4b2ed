package sim

import (
	"fmt"
	"time"
)

// What gives two servers other rows at the same place in the log, or only looks as if it did.

// withDifferences is a world in which that happens often, people move the primary around it, and
// less else goes wrong.
func withDifferences(p *Plan) {
	withDatabases(p)
	p.Differences, p.Faults, p.Orders, p.Reloads = 1+int(p.Seed%4), p.Faults/6, 0, true
	p.Prompt = p.Seed%5 > 1
}

// withDifferencesAndDeposals has no power fence, so a former primary may stay writable and be read.
func withDifferencesAndDeposals(p *Plan) {
	withDeposals(p)
	p.Differences, p.Rewinds = 1+int(p.Seed%3), false
}

// hint is a statement that its server's signals show, until that server restarts.
type hint struct {
	on      *Server
	after   statsReading // the server's statistics with it
	differs bool         // it gives the servers other rows
	proved  bool
	noted   bool // a daemon has saved a reading that covers it
}

// canShow reports whether the daemon knows of the statement, or can learn of it.
func (h *hint) canShow() bool { return h.noted || h.on.up && h.on.runCount == h.after.run }

// addHint returns the statement's index in [Data.hints].
func (s *Server) addHint(h hint) int {
	h.on, h.after = s, statsReading{run: s.runCount, counts: s.counted}
	s.data.hints = append(s.data.hints, &h)
	s.data.spoiled = s.data.spoiled || h.differs || h.proved
	return len(s.data.hints) - 1
}

// turnLogOff is a session that sets sql_log_bin, and changes nothing. If it creates a table and drops
// it again, the server proves a write.
func (s *Server) turnLogOff(proved bool) {
	if s.works() {
		s.note("a session turns the log off, and changes nothing; proved: %v", proved)
		s.countBypass(proved)
		s.addHint(hint{proved: proved})
	}
}

func (s *Server) countBypass(proved bool) {
	if s.counted.bypasses++; proved {
		s.counted.proofs++
	}
}

// writeUnlogged is a session that adds a row with the log turned off.
func (s *Server) writeUnlogged(proved bool) {
	if !s.works() {
		return
	}
	s.countBypass(proved)
	event := s.addHint(hint{differs: true, proved: proved})
	s.note("unlogged write %d; proved: %v", event, proved)
	s.Changes = append(s.Changes, change{importsTable, quietRows + 1 + event, 1, bypassed, s.n.name, event})
	s.bypassedAt = s.clock().Unix()
}

// load is such a session that keeps writing, with pauses that are longer than a comparison. A restart
// or a demotion ends it.
func (s *Server) load(long time.Duration, proved bool) {
	if !s.serves() || s.loader != "" {
		return
	}
	w, session := s.n.w, fmt.Sprint(100+len(s.data.hints))
	end := w.now + long
	s.loader, w.settles = session, max(w.settles, end)
	var write func()
	write = func() {
		switch {
		case s.loader != session:
		case !s.writable || w.now >= end:
			s.note("the load ends")
			s.loader = ""
		default:
			s.writeUnlogged(proved)
			pause := []time.Duration{500 * time.Millisecond, 7 * time.Second, 13 * time.Second}[w.reads.IntN(3)]
			w.after(min(end-w.now, pause), write)
		}
	}
	write()
}

// alter adds a column to users. With random, each server draws its own values for it.
func (s *Server) alter(random bool) {
	d := s.data
	if !s.works() || !s.serves() {
		return
	}
	d.written++
	id, event := d.written, s.addHint(hint{differs: random})
	s.note("ALTER as write %d; random: %v", id, random)
	d.alters[id], d.hints[event].after.alters = event, s.counted.alters+1
	s.write(id, func(ok bool) {
		if ok {
			d.acknowledge(s, id)
		}
	})
}

// damage changes or deletes a row, and leaves no trace of that.
func (s *Server) damage(table string) {
	d := s.data
	d.damages++
	s.note("row %d of %s is damaged", d.damages, table)
	s.Changes = append(s.Changes, change{table, d.damages, uint64(d.damages % 2 * 2), damaged, s.n.name, 0})
	d.spoiled = true
}

// crashWithDamage is what a crash can do to a table that isn't transactional.
func (s *Server) crashWithDamage() {
	s.die("crashes")
	s.damage(legacyTable)
	s.unit()
}

func (d *Data) sowDifferences() {
	w := d.w
	upTo := func(limit time.Duration) time.Duration { return time.Duration(w.reads.Int64N(int64(limit))) }
	for range w.plan.Differences {
		w.queue.add(8*time.Second+upTo(w.plan.Storm-12*time.Second), func() {
			primary, anyone := d.named(d.record.Data.Primary), d.servers[w.reads.IntN(w.plan.Members)]
			proved := w.reads.IntN(2) == 0
			causes := []func(){
				func() { anyone.turnLogOff(proved) },
				func() { primary.alter(false) },
				func() { primary.alter(true) },
				func() { primary.writeUnlogged(proved) },
				func() { anyone.writeUnlogged(proved) },
				func() { primary.load(upTo(20*time.Second), proved) },
				func() { anyone.damage(archiveTable) },
				anyone.crashWithDamage,
			}
			causes[w.reads.IntN(len(causes))]()
			w.after(upTo(3*time.Second)>>w.reads.IntN(8), func() { d.disturb(primary, anyone, upTo(4*time.Second)) })
		})
	}
}

// disturb is what may come soon after such a cause.
func (d *Data) disturb(primary, anyone *Server, long time.Duration) {
	w := d.w
	switch standby := d.named(d.record.Data.Standby); w.reads.IntN(8) {
	case 0, 1, 2:
		if standby != nil {
			w.switchover(anyone.n, standby.n, d.group)
			w.settles = max(w.settles, w.now+20*time.Second)
		}
	case 3:
		primary.die("crashes")
	case 4:
		anyone.n.kill("daemon killed")
		w.after(long/4, anyone.n.start)
	case 5:
		anyone.n.reload()
	case 6:
		anyone.n.halt("machine crashes")
		w.after(2*time.Second+long, anyone.n.bootAfterFault)
	}
}
