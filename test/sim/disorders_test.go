package sim

import "time"

// sowFaults plans what goes wrong with the servers of a database, besides what goes wrong with their machines.
func (d *Data) sowFaults() {
	w := d.w
	upTo := func(limit time.Duration) time.Duration { return time.Duration(w.writes.Int64N(int64(limit))) }
	faults := 4 + w.writes.IntN(16)
	if w.plan.Blunders || w.plan.Ails || w.plan.Replacements > 0 || w.plan.Unfenced || w.plan.Differences > 0 {
		faults /= 4 // they need a pair to spoil
	}
	for range faults {
		s, long := d.servers[w.writes.IntN(w.plan.Members)], 100*time.Millisecond+upTo(12*time.Second)
		if w.writes.IntN(2) == 0 {
			long /= 10
		}
		fault := w.writes.IntN(5)
		w.queue.add(5*time.Second+upTo(w.plan.Storm-5*time.Second), func() { s.suffers(fault, long) })
	}
	d.sowReplacements()
	d.sowDeposals()
	d.sowDifferences()
	if w.plan.Blunders {
		for range 2 + w.writes.IntN(5) {
			kind, long := blunderKind(w.writes.IntN(int(blunderKinds))), 100*time.Millisecond+upTo(10*time.Second)
			w.queue.add(6*time.Second+upTo(w.plan.Storm-6*time.Second), func() { d.blunder(kind, long) })
		}
	}
	if w.plan.Ails {
		for range 2 + w.writes.IntN(6) {
			s, a, long := d.servers[w.writes.IntN(w.plan.Members)], ailment(w.writes.IntN(int(ailmentKinds))), upTo(3*tolerance)
			w.queue.add(5*time.Second+upTo(w.plan.Storm-5*time.Second), func() { s.contract(a, long) })
		}
	}
	if w.plan.Stops || w.plan.Detaches {
		for range 4 + w.writes.IntN(16) {
			s, long := d.servers[w.writes.IntN(w.plan.Members)], 100*time.Millisecond+upTo(6*time.Second)
			command := w.writes.IntN(6)
			w.queue.add(5*time.Second+upTo(w.plan.Storm-5*time.Second), func() { s.obeys(command, long) })
		}
	}
}

// obeys is something that an operator does with a server.
func (s *Server) obeys(command int, long time.Duration) {
	switch plan := s.n.w.plan; {
	case command == 0 && plan.Stops:
		s.orderStop(long)
	case command == 1:
		s.undoStop()
	case command < 4 && plan.Detaches:
		s.detach()
	default:
		s.attach()
	}
}

func (s *Server) suffers(fault int, long time.Duration) {
	w := s.n.w
	switch {
	case fault == 0:
		s.note("servers don't reach each other for %v", long)
		s.data.part(long)
	case !s.works():
	case fault == 1:
		s.note("hangs for %v", long)
		s.hangs = w.now + long
	case fault == 2:
		s.note("applies nothing for %v", long)
		s.stuck, s.blocked = w.now+long, 0
	case fault == 3:
		s.die("crashes")
		s.unit()
	case fault == 4: // the worst moment: what was acknowledged by a replica is on its way to the client, and to its disk
		s.stuck, s.blocked = w.now+long, 0
		w.settles = max(w.settles, w.now+long/2)
		w.after(long/2, func() { s.die("crashes") })
	}
}

// part keeps the servers apart. Their machines reach the ledger.
func (d *Data) part(long time.Duration) {
	d.parted = true
	d.partings++
	this := d.partings
	d.w.after(long, func() { d.parted = d.parted && d.partings != this })
}

func (d *Data) heal() {
	d.parted, d.tended = false, true
	for _, s := range d.servers {
		s.hangs, s.stuck = min(s.hangs, d.w.now), min(s.stuck, d.w.now)
		s.until, s.linkCut, s.muteUntil = [ailmentKinds]time.Duration{}, 0, 0
		s.undoStop()
		for _, b := range s.blunders {
			b.until = d.w.now
		}
	}
}
