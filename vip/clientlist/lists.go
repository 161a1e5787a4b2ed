package clientlist

import (
	"net/netip"
	"slices"
	"time"
)

const (
	// A closed connection stays listed for a lease and keepClosed. A holder that is cut off may close
	// its connections before its lease ends, without their clients learning of it.
	keepClosed = 30 * time.Second
	// A connection that was listed for less than briefTime is forgotten as soon as it is closed. A busy
	// web server would otherwise fill the list with such connections.
	briefTime = scanInterval * 3 / 2
)

// ownList has the connections of this node's VIPs. Those of a VIP that has gone down stay until a
// holder takes them, because a failover can be blocked for any time.
type ownList struct {
	entries map[Connection]*entry
	scans   uint64
	keep    time.Duration
	changed func(Connection) // is called for each entry that is added or removed
}

type entry struct {
	scan           uint64    // the last one that found it
	opened, closed time.Time // when a scan first found it, and first missed it; may be zero
	reported       bool      // a successor has confirmed it
}

func newOwnList(ttl time.Duration, changed func(Connection)) *ownList {
	return &ownList{entries: map[Connection]*entry{}, keep: ttl + keepClosed, changed: changed}
}

// update records the result of a scan. In a full list, closed connections make room for open ones.
func (l *ownList) update(now time.Time, found []Connection, serves func(netip.Addr) bool) {
	l.scans++
	var added []Connection
	for _, c := range found {
		if e := l.entries[c]; e != nil {
			e.scan, e.closed = l.scans, time.Time{}
		} else {
			added = append(added, c)
		}
	}
	if len(l.entries) > len(found)-len(added) {
		l.expire(now, len(l.entries)+len(added) > MaxConnections, serves)
	}
	for _, c := range added {
		l.add(c, &entry{scan: l.scans, opened: now})
	}
}

func (l *ownList) expire(now time.Time, full bool, serves func(netip.Addr) bool) {
	for c, e := range l.entries {
		if e.scan == l.scans || !full && !serves(c.Local.Addr()) {
			continue
		}
		if e.closed.IsZero() {
			e.closed = now
		}
		if full || e.closed.Sub(e.opened) < briefTime || now.Sub(e.closed) >= l.keep {
			l.remove(c)
		}
	}
}

// adopt lists connections as closed, and returns those that were not listed yet.
func (l *ownList) adopt(now time.Time, all []Connection) []Connection {
	return slices.DeleteFunc(all, func(c Connection) bool {
		known := l.entries[c] != nil
		if !known {
			l.add(c, &entry{closed: now})
		}
		return known
	})
}

// take removes up to limit connections of some VIPs, and returns them.
func (l *ownList) take(addrs map[netip.Addr]bool, limit int) (all []Connection) {
	for c := range l.entries {
		if addrs[c.Local.Addr()] && len(all) < limit {
			all = append(all, c)
			l.remove(c)
		}
	}
	return all
}

func (l *ownList) add(c Connection, e *entry) {
	if len(l.entries) < MaxConnections {
		l.entries[c] = e
		l.changed(c)
	}
}

func (l *ownList) remove(c Connection) {
	delete(l.entries, c)
	l.changed(c)
}

// maxCopied limits a copy. Changes arrive in any order, so it has room for two lists.
const maxCopied = 2 * MaxConnections

// copiedList is this node's copy of another member's list. It outlives that member.
type copiedList struct {
	byVIP map[netip.Addr]map[Connection]bool
	size  int
	// renewed has the VIPs that the current session has reported. A session begins with the whole
	// list, but a restarted daemon knows nothing of the VIPs that it has lost.
	renewed map[netip.Addr]bool
	heard   time.Time
	end     func() // ends the current session
}

func (l *copiedList) add(c Connection) {
	vip := c.Local.Addr()
	if !l.renewed[vip] {
		l.size -= len(l.byVIP[vip])
		l.renewed[vip], l.byVIP[vip] = true, map[Connection]bool{}
	}
	if l.size < maxCopied && !l.byVIP[vip][c] {
		l.byVIP[vip][c] = true
		l.size++
	}
}

func (l *copiedList) remove(c Connection) {
	if set := l.byVIP[c.Local.Addr()]; set[c] {
		delete(set, c)
		l.size--
	}
}

// take removes up to limit connections of some VIPs, and returns them.
func (l *copiedList) take(addrs map[netip.Addr]bool, limit int) (all []Connection) {
	for vip := range addrs {
		for c := range l.byVIP[vip] {
			if len(all) >= limit {
				return all
			}
			all = append(all, c)
			l.remove(c)
		}
	}
	return all
}

const (
	maxAttempts = 1 << 14
	// After attemptTime a client has repeated its SYN, and a tickle no longer hurries it.
	attemptTime = 2 * time.Second
	// waitTime is how long a client may wait without repeating its SYN, within the usual timeout of 10 s.
	waitTime = 5 * time.Second
)

// attempts are the recent connection attempts that wait, oldest first.
type attempts []attempt

type attempt struct {
	Connection
	at time.Time
}

// add forgets the oldest attempt if the list is full.
func (a *attempts) add(now time.Time, c Connection) {
	a.expire(now, waitTime)
	*a = append((*a)[max(0, len(*a)+1-maxAttempts):], attempt{c, now})
}

func (a *attempts) expire(now time.Time, after time.Duration) {
	for len(*a) > 0 && now.Sub((*a)[0].at) >= after {
		*a = (*a)[1:]
	}
}

// at lists the attempts at some VIPs, each once.
func (a *attempts) at(now time.Time, addrs map[netip.Addr]bool) (all []Connection) {
	a.expire(now, waitTime)
	listed := map[Connection]bool{}
	for _, w := range *a {
		if addrs[w.Local.Addr()] && !listed[w.Connection] {
			all, listed[w.Connection] = append(all, w.Connection), true
		}
	}
	return all
}

// take removes the attempts at some VIPs, and returns those that a tickle may hurry.
func (a *attempts) take(now time.Time, addrs map[netip.Addr]bool) (all []Connection) {
	*a = slices.DeleteFunc(*a, func(w attempt) bool {
		if addrs[w.Local.Addr()] && now.Sub(w.at) < attemptTime {
			all = append(all, w.Connection)
		}
		return addrs[w.Local.Addr()]
	})
	return all
}
