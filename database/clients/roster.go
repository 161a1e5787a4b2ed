package clients

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

const (
	// Limit is the length of the longest list.
	Limit = 256
	// maxRecords limits the clients that are remembered, whether they are listed or not.
	maxRecords = 16 * Limit

	// A client is listed once a session has lasted for stayTime, and until lingerTime after its end.
	stayTime, lingerTime = 10 * time.Second, time.Minute
	// It is also listed after regularVisits within memoryTime. Logins within visitTime are one visit.
	regularVisits         = 3
	memoryTime, visitTime = time.Hour, 5 * time.Second
)

// record is what is remembered of one client. Instants are 0 for never.
type record struct {
	firstAt     time.Duration
	visits      [regularVisits]time.Duration // newest first
	listedUntil time.Duration
	caughtAt    time.Duration // when the server last showed one of its brief sessions
}

// roster has the clients of the last hour.
type roster map[dbstate.Client]*record

// find returns a client's record. That of a client beyond the limit is not kept.
func (r roster) find(now time.Duration, c dbstate.Client) *record {
	if r[c] != nil {
		return r[c]
	}
	added := &record{firstAt: now}
	if len(r) < maxRecords {
		r[c] = added
	}
	return added
}

func (r *record) addVisit(now time.Duration) {
	if isRecent(r.visits[0], now, visitTime) {
		return
	}
	copy(r.visits[1:], r.visits[:])
	r.visits[0] = now
	if oldest := r.visits[regularVisits-1]; isRecent(oldest, now, memoryTime) {
		r.listUntil(now + memoryTime)
	}
}

func (r *record) listUntil(end time.Duration) { r.listedUntil = max(r.listedUntil, end) }

// forgetOld makes room. A full roster gives up its visitors early, so that they can't keep a new
// application out for an hour.
func (r roster) forgetOld(now time.Duration) {
	remembered := memoryTime
	if len(r) >= maxRecords {
		remembered = lingerTime
	}
	maps.DeleteFunc(r, func(_ dbstate.Client, c *record) bool {
		return now >= c.listedUntil && !isRecent(c.visits[0], now, remembered)
	})
}

// origin is where a client's connections come from, and where they arrive.
type origin struct {
	addr  netip.Addr
	local netip.AddrPort
}

func originOf(c dbstate.Client) origin { return origin{c.Addr, c.Local} }

// list returns the listed clients in a stable order.
func (r roster) list(now time.Duration) (all []dbstate.Client) {
	byOrigin := map[origin][]dbstate.Client{}
	for c, record := range r {
		if now < record.listedUntil {
			byOrigin[originOf(c)] = append(byOrigin[originOf(c)], c)
		}
	}
	for _, same := range byOrigin {
		for _, c := range same {
			isComplete := c.User != "" && c.Database != "" // a pooler may have thousands of those
			if isComplete || !slices.ContainsFunc(same, func(other dbstate.Client) bool { return saysMore(other, c) }) {
				all = append(all, c)
			}
		}
	}
	if len(all) > Limit {
		all = r.selectVaried(all)
	}
	slices.SortFunc(all, compareClients)
	return all
}

// saysMore reports whether a has the account and the database of b, and one that b lacks.
func saysMore(a, b dbstate.Client) bool {
	agrees := cmp.Or(b.User, a.User) == a.User && cmp.Or(b.Database, a.Database) == a.Database
	return agrees && (a.User != b.User || a.Database != b.Database)
}

// selectVaried keeps one client of each account, database and network before it keeps a second.
// Among equals it keeps the older ones, so the list changes little.
func (r roster) selectVaried(all []dbstate.Client) []dbstate.Client {
	slices.SortFunc(all, func(a, b dbstate.Client) int {
		return cmp.Or(cmp.Compare(r[a].firstAt, r[b].firstAt), compareClients(a, b))
	})
	ranks, seen := map[dbstate.Client]int{}, map[dbstate.Client]int{}
	for _, c := range all {
		network, _ := c.Addr.Prefix(min(c.Addr.BitLen()-8, 64)) // a /24, or a /64
		kind := dbstate.Client{Addr: network.Addr(), User: c.User, Database: c.Database}
		ranks[c] = seen[kind]
		seen[kind]++
	}
	slices.SortStableFunc(all, func(a, b dbstate.Client) int { return cmp.Compare(ranks[a], ranks[b]) })
	return all[:Limit]
}

func isRecent(at, now, limit time.Duration) bool { return at != 0 && now-at < limit }
