package claim

import "time"

// The wait after an outage spares a machine that may still run. One that is off has nothing to lose, so
// its device is read during that wait. A report of off is no evidence. It only allows one early fence,
// which sends no command ([Fence.IfOff]).

// offReport is a device's report that a node is off. It applies to one silence of that node, after one
// outage.
type offReport struct {
	renewals uint64
	outage   time.Duration // when it ended
	refuted  bool          // the early fence has failed
}

// currentReport returns the report about a node, if there is one that still applies.
func (s *Shared) currentReport(node string) (offReport, bool) {
	r, found := s.offReports[node]
	return r, found && r.renewals == s.Pulses[node].Node.Renewals && r.outage == s.Outage.endedAt
}

// WantsPowerRead reports whether a report of off would end the wait for a node.
func (s *Shared) WantsPowerRead(now time.Duration, node string, ttl, margin time.Duration) bool {
	_, reported := s.currentReport(node)
	return !reported && now < s.Outage.HeardBy(s.Pulses[node], ttl, margin)
}

// NoteOff takes a device's report that a node is off. renewals is the node's count in the ledger
// when the reading began.
func (s *Shared) NoteOff(node string, renewals uint64) {
	if s.offReports == nil {
		s.offReports = map[string]offReport{}
	}
	s.offReports[node] = offReport{renewals: renewals, outage: s.Outage.endedAt}
}

// refuteOff makes a node wait out the rest of its time.
func (s *Shared) refuteOff(node string) {
	if r, reported := s.currentReport(node); reported {
		r.refuted = true
		s.offReports[node] = r
	}
}

// needsNoWait reports whether the suspect's device reports off, or its watchdog must have reset it.
func (f *facts) needsNoWait(now time.Duration) bool {
	if f.cfg.Shared == nil {
		return false
	}
	r, reported := f.cfg.Shared.currentReport(f.group.Suspect.Node)
	resetAt, assumes := f.assumes()
	return reported && !r.refuted || assumes && now >= resetAt
}
