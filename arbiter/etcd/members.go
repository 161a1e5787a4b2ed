package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"

	"github.com/solevip/solevip/internal/problem"
)

// report is what a member said when it was asked for its status.
type report struct {
	url        string
	status     *clientv3.StatusResponse // nil after an error
	err        error
	id         uint64 // of the member; 0 when it didn't say
	leaderless bool
}

func (r report) answered() bool { return isAnswer(r.err) }

// denied reports whether etcd keeps its status from this user.
func (r report) denied() bool { return codeOf(r.err) == codes.PermissionDenied }

// fault says why the member is of no use to the quorum, or "".
func (r report) fault() string {
	switch {
	case !r.answered():
		return "is not responding"
	case r.leaderless:
		return "is cut off from the other members"
	}
	return ""
}

// askAll asks members for their status side by side, on the connections that the links have.
func askAll(ctx context.Context, links []*link, limit time.Duration) []report {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	reports := make([]report, len(links))
	var wg sync.WaitGroup
	for i, l := range links {
		wg.Go(func() { reports[i] = l.report(ctx) })
	}
	wg.Wait()
	return reports
}

func (l *link) report(ctx context.Context) report {
	r := report{url: l.url}
	c, err := l.open(ctx)
	if r.err = err; err != nil {
		return r
	}
	switch r.status, r.err = l.status(ctx, c); {
	case r.err == nil:
		r.id, r.leaderless = r.status.Header.GetMemberId(), r.status.Leader == 0
	case r.denied(): // a read of the member's own copy also shows which one it is, and whether it has a leader
		got, err := c.Get(clientv3.WithRequireLeader(ctx), l.key, clientv3.WithSerializable(), clientv3.WithCountOnly())
		if r.leaderless = errors.Is(err, rpctypes.ErrNoLeader); err == nil {
			r.id = got.Header.GetMemberId()
		}
	}
	return r
}

// missesToWarn is in how many surveys in a row a member must fail, so one slow answer is no warning.
const missesToWarn = 2

// roster is what the surveys have shown of etcd's members.
type roster struct {
	members []*pb.Member      // the last list that etcd gave
	ids     map[string]uint64 // the member that answered last at a URL
	misses  map[string]int    // in a row, by URL
	others  map[string]*link  // to members that are not among the endpoints, by URL
	direct  bool              // some member has answered at a URL that it advertises
	denied  bool              // etcd keeps the list from this user, as 3.5.28 and 3.6.9 do
}

// memberAt is the member behind a URL, or nil.
func (r *roster) memberAt(url string) *pb.Member {
	for _, m := range r.members {
		if m.ID == r.ids[url] || r.ids[url] == 0 && slices.Contains(m.ClientURLs, url) {
			return m
		}
	}
	return nil
}

// name is a member's name, or its id where that is all that is known.
func (r *roster) name(id uint64) string {
	if id == 0 {
		return ""
	}
	for _, m := range r.members {
		if m.ID == id && m.Name != "" {
			return m.Name
		}
	}
	return fmt.Sprintf("%x", id)
}

func (r *roster) note(reports []report) {
	for _, got := range reports {
		r.ids[got.url] = cmp.Or(got.id, r.ids[got.url])
		if r.misses[got.url]++; got.fault() == "" {
			r.misses[got.url] = 0
		}
		advertises := func(m *pb.Member) bool { return slices.Contains(m.ClientURLs, got.url) }
		r.direct = r.direct || got.answered() && slices.ContainsFunc(r.members, advertises)
	}
}

// absentees warns of members that are of no use to the quorum. It takes the endpoints' reports,
// and returns those of the other members.
func (l *Ledger) absentees(ctx context.Context, listed []report) (others []report, warnings []problem.Problem) {
	r := &l.roster
	i := slices.IndexFunc(listed, func(got report) bool { return got.fault() == "" })
	if i >= 0 {
		r.list(ctx, l.ends.links[i], l.timing.slow)
	} else if !slices.ContainsFunc(listed, report.answered) {
		clear(r.misses) // the problem says that etcd doesn't answer
		return nil, nil
	}
	r.note(listed)
	others = askAll(ctx, l.unlisted(listed), l.timing.slow)
	r.note(others)
	if !r.direct { // a firewall may leave this node no other way to the members than a proxy
		others = nil
	}
	return others, r.warnings(listed, others)
}

// undecided reports whether a URL has failed, but not yet for long enough.
func (r *roster) undecided() bool {
	for _, misses := range r.misses {
		if 0 < misses && misses < missesToWarn {
			return true
		}
	}
	return false
}

// working returns the endpoints that have not failed for long.
func (r *roster) working(listed []report) (urls []string) {
	for _, got := range listed {
		if r.misses[got.url] < missesToWarn {
			urls = append(urls, got.url)
		}
	}
	return urls
}

// list asks a member who the members are. Without an answer the former list stays.
func (r *roster) list(ctx context.Context, l *link, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if c, err := l.open(ctx); err == nil {
		got, err := c.MemberList(ctx, clientv3.WithSerializable())
		if err == nil {
			r.members, r.denied = got.Members, false
		} else if codeOf(err) == codes.PermissionDenied {
			r.denied = true
		}
	}
}

// unlisted returns a link to each member that no endpoint leads to. The file doesn't name these URLs,
// so they get no password: a refusal is a sign of life, too.
func (l *Ledger) unlisted(listed []report) (links []*link) {
	r := &l.roster
	for _, m := range r.members {
		usable := slices.IndexFunc(m.ClientURLs, func(url string) bool { return l.opt.checkEndpoint(url) == nil })
		isListed := func(got report) bool { return r.memberAt(got.url) == m || slices.Contains(m.ClientURLs, got.url) }
		if usable < 0 || slices.ContainsFunc(listed, isListed) {
			continue
		}
		url := m.ClientURLs[usable]
		if old := r.others[url]; old != nil && old.inUse() != l.ends.links[0].inUse().withoutUser() {
			old.close()
			delete(r.others, url)
		}
		if r.others[url] == nil {
			r.others[url] = l.ends.links[0].anonymousTo(url)
		}
		if !slices.Contains(links, r.others[url]) {
			links = append(links, r.others[url])
		}
	}
	r.keepOnly(links)
	return links
}

// keepOnly closes the links to members that are gone, or have an endpoint by now.
func (r *roster) keepOnly(links []*link) {
	for url, l := range r.others {
		if !slices.Contains(links, l) {
			l.close()
			delete(r.others, url)
			delete(r.misses, url)
			delete(r.ids, url)
		}
	}
}

var listDeniedWarning = problem.Problem{
	Code:   problem.EtcdStatusDenied,
	What:   "etcd denies the member list to this user, so members that are no endpoints may go unmonitored",
	Remedy: "upgrade etcd to the latest patch release, and until then list every member in ledger.etcd.endpoints",
}

// warnings has one for each URL that has failed for long enough, and one for a denied list.
func (r *roster) warnings(listed, others []report) (out []problem.Problem) {
	all := slices.Concat(listed, others)
	if r.denied {
		out = append(out, listDeniedWarning)
	}
	absent := slices.DeleteFunc(slices.Clone(all), func(got report) bool { return r.misses[got.url] < missesToWarn })
	for _, got := range absent {
		m := r.memberAt(got.url)
		if m == nil || slices.ContainsFunc(all, func(o report) bool { return r.memberAt(o.url) == m && o.fault() == "" }) {
			out = append(out, problem.Problem{
				Code: problem.EtcdEndpointUnreachable, Device: got.url,
				What: fmt.Sprintf("etcd endpoint %s %s", got.url, got.fault()), Remedy: "start that etcd member, or correct ledger.etcd.endpoints",
			})
			continue
		}
		parts := []string{fmt.Sprintf("etcd member %s (%s) %s", r.name(m.ID), got.url, got.fault())}
		if !m.IsLearner {
			parts = append(parts, r.risk(absent))
		}
		out = append(out, problem.Problem{
			Code: problem.EtcdMemberUnreachable, Device: got.url, What: strings.Join(parts, "; "), Remedy: "see etcdctl endpoint health --cluster",
		})
	}
	return out
}

// risk says what the absent members mean for the quorum.
func (r *roster) risk(absent []report) string {
	voters, left := 0, 0
	for _, m := range r.members {
		if m.IsLearner {
			continue
		}
		voters++
		if started := m.Name != ""; started && !slices.ContainsFunc(absent, func(got report) bool { return r.memberAt(got.url) == m }) {
			left++
		}
	}
	switch spare := left - (voters/2 + 1); {
	case spare > 0:
		return fmt.Sprintf("%d of %d members are left, so etcd can lose %d more", left, voters, spare)
	case spare == 0:
		return fmt.Sprintf("%d of %d members are left, so etcd loses quorum if one more fails", left, voters)
	}
	return fmt.Sprintf("only %d of %d members are reachable, and etcd needs a majority", left, voters)
}
