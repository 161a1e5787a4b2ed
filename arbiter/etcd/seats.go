package etcd

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/solevip/solevip/arbiter"
)

// seating turns the surveys into [Status.Seats].
type seating struct {
	nodeAt    func(names ...string) string
	misses    map[string]int      // in a row, by the seat's name; absent until it was reached
	addresses map[string][]string // of host names
}

// voter is a voting member with the reports of the URLs that lead to it.
type voter struct {
	name    string
	urls    []string // that say where it runs
	reports []report
	// isUnasked says that it has started, and no URL leads to it. It counts as reached, so that the
	// seats show every need that the others prove, and no other.
	isUnasked bool
}

// voters are the voting members, or nil if one can't be asked and none answers. Where etcd keeps its
// list from this user, the members behind the endpoints are taken for all.
func (r *roster) voters(reports []report) (out []voter) {
	if len(r.members) == 0 {
		return r.behind(reports)
	}
	for _, m := range r.members {
		if m.IsLearner {
			continue
		}
		v := voter{name: r.name(m.ID), urls: slices.Concat(m.PeerURLs, m.ClientURLs), reports: r.reportsOf(m, reports)}
		if v.isUnasked = m.Name != "" && len(v.reports) == 0; v.isUnasked && !anyWorks(reports) {
			return nil
		}
		out = append(out, v)
	}
	return out
}

func anyWorks(reports []report) bool {
	return slices.ContainsFunc(reports, func(got report) bool { return got.fault() == "" })
}

func (r *roster) reportsOf(m *pb.Member, all []report) []report {
	return slices.DeleteFunc(slices.Clone(all), func(got report) bool { return r.memberAt(got.url) != m })
}

// behind returns one voter for each member that the endpoints lead to, named for its first one.
func (r *roster) behind(reports []report) (out []voter) {
	for _, got := range reports {
		if got.status != nil && got.status.IsLearner {
			continue
		}
		id := r.ids[got.url]
		i := slices.IndexFunc(out, func(v voter) bool { return id != 0 && r.ids[v.name] == id })
		if i < 0 {
			i, out = len(out), append(out, voter{name: got.url})
		}
		out[i].urls, out[i].reports = append(out[i].urls, got.url), append(out[i].reports, got)
	}
	return out
}

// seats takes a survey. A member that was reached keeps its seat over one slow answer.
func (s *seating) seats(ctx context.Context, voters []voter, endpoints []string) (out []arbiter.Seat) {
	through, misses := s.onlyNode(ctx, endpoints), map[string]int{}
	for _, v := range voters {
		missed, known := s.misses[v.name]
		if v.isUnasked || anyWorks(v.reports) {
			misses[v.name] = 0
		} else if known && missed+1 < missesToWarn {
			misses[v.name] = missed + 1
		}
		_, reached := misses[v.name]
		out = append(out, arbiter.Seat{Name: v.name, Node: cmp.Or(s.nodeOf(ctx, v.urls...), s.nodeAt(v.name)), Reached: reached, Through: through})
	}
	s.misses = misses
	return out
}

// onlyNode returns the node on whose machine all of the URLs are, or "".
func (s *seating) onlyNode(ctx context.Context, urls []string) (node string) {
	for i, u := range urls {
		at := s.nodeOf(ctx, u)
		if i > 0 && at != node {
			return ""
		}
		node = at
	}
	return node
}

// nodeOf returns the node on whose machine the first URL with a known host is.
func (s *seating) nodeOf(ctx context.Context, urls ...string) string {
	var remote, loopback []string
	for _, text := range urls {
		u, err := url.Parse(text)
		if err != nil {
			continue
		}
		host := u.Hostname()
		if a, _ := netip.ParseAddr(host); a.IsLoopback() || host == "localhost" {
			loopback = append(loopback, host)
		} else {
			remote = append(append(remote, s.resolve(ctx, host)...), host)
		}
	}
	if len(remote) > 0 { // a member on another machine may advertise its own loopback as well
		return s.nodeAt(remote...)
	}
	return s.nodeAt(loopback...)
}

// lookupLimit is how long a survey waits for the addresses of a name.
const lookupLimit = 500 * time.Millisecond

// resolve returns the addresses of a host name. It asks until it has had an answer.
func (s *seating) resolve(ctx context.Context, host string) []string {
	if _, err := netip.ParseAddr(host); err == nil || s.addresses == nil {
		return nil
	}
	if len(s.addresses[host]) == 0 {
		ctx, cancel := context.WithTimeout(ctx, lookupLimit)
		defer cancel()
		s.addresses[host], _ = net.DefaultResolver.LookupHost(ctx, host) // without them the name must do
	}
	return s.addresses[host]
}

func newSeating(o *Options) seating {
	if o.NodeAt == nil {
		return seating{nodeAt: func(...string) string { return "" }}
	}
	return seating{nodeAt: o.NodeAt, addresses: map[string][]string{}}
}
