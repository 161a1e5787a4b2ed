package claim

import (
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// Shared is what all machines of a node would otherwise work out one by one: when each beat was
// first seen, and which groups of a record have which addresses. It belongs to the goroutine that
// owns the machines. With a nil Shared each machine does that work itself.
type Shared struct {
	// Pulses are the caller's. It shows them every record, before any machine sees that record.
	Pulses Pulses
	// Outage is the caller's, too. It reports every proposal that was agreed.
	Outage Outage
	// Seats are the ledger's votes, as the caller last knew them.
	Seats []arbiter.Seat

	quoted map[string]quotedRenewal // by holder

	offReports map[string]offReport // by node
	vainCuts   map[arbiter.Boot]int // see [maxVainCuts]

	indexed    arbiter.Record      // the fields below describe its groups
	byIP       map[string][]string // the groups that have an IP, on any link
	unrecorded []string            // see [arbiter.Record.Unrecorded]
	firstHeld  map[heldWith]string // the first group, by name
	lastMiss   miss                // of any group
}

// heldWith is a group's holder and its suspect, either of which may be zero.
type heldWith struct{ holder, suspect arbiter.Boot }

// seenAt is when the beat that a record has of a node was first seen, or now if that is not known.
func (s *Shared) seenAt(now time.Duration, r arbiter.Record, node string) time.Duration {
	if s == nil {
		return now
	}
	if p, known := s.Pulses[node]; known && !p.hasRenewed(r.Nodes[node]) {
		return p.At
	}
	return now
}

// indexOf returns a Shared whose index describes the record's groups.
func (s *Shared) indexOf(r arbiter.Record) *Shared {
	if s == nil {
		s = &Shared{}
	}
	if s.byIP != nil && sameGroups(s.indexed, r) {
		return s
	}
	s.indexed, s.unrecorded = r, r.Unrecorded()
	s.byIP, s.firstHeld = make(map[string][]string, len(r.Groups)), map[heldWith]string{}
	for name, g := range r.Groups {
		for address := range strings.FieldsSeq(g.Addresses) {
			ip, _, _ := strings.Cut(address, "%")
			s.byIP[ip] = append(s.byIP[ip], name)
		}
		key := heldWith{g.Holder, g.Suspect}
		if first, some := s.firstHeld[key]; !some || name < first {
			s.firstHeld[key] = name
		}
	}
	return s
}

// Near is a record that answers questions about a group's addresses as r does, without the groups
// that have no part in the answers. Such questions look at every group until the ledger has the
// addresses under this name, and each of thousands of new groups asks them.
func (s *Shared) Near(r arbiter.Record, group, addresses string) arbiter.Record {
	if r.HasAddresses(group, addresses) {
		return r
	}
	index := s.indexOf(r)
	near := map[string]arbiter.Group{}
	keep := func(names ...string) {
		for _, name := range names {
			if g, known := r.Groups[name]; known {
				near[name] = g
			}
		}
	}
	keep(group)
	// Only the first one is ever asked for that is neither this group nor its former name.
	keep(index.unrecorded[:min(3, len(index.unrecorded))]...)
	for address := range strings.FieldsSeq(addresses) {
		ip, _, _ := strings.Cut(address, "%")
		keep(index.byIP[ip]...)
	}
	r.Groups = near
	return r
}
