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

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

// Status is a node's view of the ledger, for people and for metrics. It decides nothing.
type Status struct {
	Leader string // the name of etcd's leading member, "" when unknown
	// Quorum says that a proposal would be agreed now, as far as this node can tell: a request was
	// answered a moment ago, and no proposal went unanswered since.
	Quorum bool
	// Problem says what keeps this node from the ledger, or endangers it, and what to do; "" when
	// nothing does.
	Problem string
	// Warnings are what an operator should know about this etcd.
	Warnings []string
	// Problems are those of Problem and Warnings with their codes, in that order.
	Problems []problem.Problem
	// WentBack says that the ledger must be confirmed before this node acts on it.
	WentBack bool
	Ledger   string   // the ledger's id
	Index    uint64   // of the newest record
	Versions []string // of the members that answered
	// Seats are the voting members as this node reaches them; empty when that is unknown.
	Seats []arbiter.Seat
}

// survey is what the members say of themselves.
type survey struct {
	leader   string
	versions []string
	problems []problem.Problem
	warnings []problem.Problem
	seats    []arbiter.Seat
	unusable problem.Problem // why no endpoint can be used, although some answer
	full     bool            // etcd still answers reads then
}

// Status tells how this node's access to the ledger stands.
func (l *Ledger) Status() Status {
	l.mu.Lock()
	defer l.mu.Unlock()
	warnings := slices.Concat(l.survey.warnings, []problem.Problem{l.unused})
	if l.uncreated == nil {
		warnings = append(warnings, l.open)
	}
	warnings = slices.DeleteFunc(warnings, problem.Problem.IsZero)
	s := Status{Warnings: problem.Texts(warnings), WentBack: l.wentBack != ""}
	s.Versions = slices.Clone(l.survey.versions)
	if l.newest != nil {
		s.Ledger, s.Index = l.newest.meta.ID, l.newest.index()
	}
	answered := !l.answered.IsZero() && time.Since(l.answered) < l.timing.quorum
	s.Quorum = answered && !l.doubt && !s.WentBack && !l.survey.full && l.refusal == nil && l.lifetime.Err() == nil
	s.Quorum = s.Quorum && l.uncreated == nil
	s.Seats = slices.Clone(l.survey.seats)
	if answered {
		s.Leader = l.survey.leader
	}
	grave := l.grave(answered)
	s.Problem, s.Problems = strings.Join(problem.Texts(grave), "; "), slices.Concat(grave, warnings)
	return s
}

// grave returns what keeps this node from the ledger, or endangers it. The first match wins. The lock is held.
func (l *Ledger) grave(answered bool) []problem.Problem {
	var p problem.Problem
	switch _, unreadable := errors.AsType[*unreadableError](l.trouble); {
	case l.lifetime.Err() != nil:
		p = problem.Problem{Code: problem.NoQuorum, What: "closed"}
	case l.wentBack != "":
		p = problem.Problem{
			Code: problem.LedgerRolledBack, What: "solevip's cluster state in etcd was rolled back or replaced, so no failover is possible: " + l.wentBack,
			Remedy: "if etcd was restored or emptied, accept its present state with solevip ledger confirm --reason TEXT; a group that is still up then goes down for somewhat longer than ledger.ttl",
		}
	case unreadable:
		p = problem.Of(l.trouble, problem.LedgerUnreadable)
	case l.trouble != nil && (permanent(l.trouble) || hint(l.trouble) != ""):
		p = problem.Of(l.trouble, problem.EtcdRefuses)
	case l.uncreated != nil && answered:
		p = problem.Of(l.uncreated, problem.EtcdOpen)
	case !answered && !l.survey.unusable.IsZero():
		p = l.survey.unusable
	case !answered || l.trouble != nil && !errors.Is(l.trouble, context.Canceled): // a caller that gave up says nothing of etcd
		p = problem.Problem{
			Code: problem.NoQuorum, What: "etcd is not responding",
			Remedy: "check that a majority of the etcd members is running and reachable from " + l.opt.Self +
				"; if they have moved, correct ledger.etcd.endpoints and run solevip reload",
		}
		if l.trouble != nil {
			p.What += fmt.Sprintf(" (%v)", l.trouble)
		}
	case errors.Is(l.refusal, rpctypes.ErrNoSpace) && !l.survey.full:
		p = fullProblem
	case l.refusal != nil && !l.survey.full:
		p = problem.Of(fmt.Errorf("etcd refuses writes, so no lease is renewed: %w", withHint(l.refusal)), problem.EtcdRefuses)
	case len(l.survey.problems) > 0:
		return l.survey.problems
	case l.doubt:
		p = problem.Problem{Code: problem.NoQuorum, What: "the last request to etcd timed out", Remedy: "see etcdctl endpoint status --cluster"}
	default:
		return nil
	}
	return []problem.Problem{p}
}

// noteWrite keeps why etcd refuses writes. Reads go on then, and its status may be kept from this user.
func (l *Ledger) noteWrite(got *clientv3.TxnResponse, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case err == nil && got.Succeeded:
		l.refusal = nil
	case errors.Is(err, rpctypes.ErrNoSpace), codeOf(err) == codes.PermissionDenied:
		l.refusal = err
	}
}

// surveyEvery is how often the members are asked for their version and their alarms.
const surveyEvery = 5 * time.Second

// wholeEvery is how many probes it takes until one reads the whole ledger, not what changed alone.
const wholeEvery = 10

// probe reads the ledger when nothing else did for a while, so that the status is true, a lagging
// watch is noticed, and a ledger that went back or was confirmed is too.
func (l *Ledger) probe(ctx context.Context) {
	tick := time.NewTicker(l.timing.probe / 2)
	defer tick.Stop()
	for n := 0; ctx.Err() == nil; n++ {
		l.probeOnce(ctx, n%wholeEvery == 0)
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

func (l *Ledger) probeOnce(ctx context.Context, whole bool) {
	l.mu.Lock()
	due := l.exact == nil || l.wentBack != "" || l.doubt || time.Since(l.answered) > l.timing.probe/2
	l.mu.Unlock()
	if !due && !whole {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, l.timing.quorum)
	defer cancel()
	read := l.read
	if whole {
		read = l.fetch
	}
	if _, err := read(ctx); err != nil {
		l.log.Debug("could not read the ledger", "err", err)
		l.mu.Lock()
		l.trouble = err
		l.mu.Unlock()
	}
}

// oversee inspects etcd until the ledger is closed. It runs beside probe, because a dead member makes it wait.
func (l *Ledger) oversee(ctx context.Context) {
	l.roster = roster{ids: map[string]uint64{}, misses: map[string]int{}, others: map[string]*link{}}
	l.seating = newSeating(&l.opt)
	defer l.roster.keepOnly(nil)
	for ctx.Err() == nil {
		l.inspect(ctx)
		every := cmp.Or(l.opt.surveyEvery, surveyEvery)
		if l.roster.undecided() {
			every /= 5
		}
		sleep.For(ctx, every)
	}
}

var deniedWarning = problem.Problem{
	Code: problem.EtcdStatusDenied, What: "etcd denies status requests from this user, so its quota and version are not monitored",
	Remedy: "upgrade etcd 3.6 to 3.6.12 or later, and until then monitor etcd_mvcc_db_total_size_in_bytes",
}

// inspect asks every member for its version, size, alarms and leader, and compacts when it is due.
func (l *Ledger) inspect(ctx context.Context) {
	var leader uint64
	var refusals []problem.Problem
	var unusable problem.Problem
	var rehearsal sync.WaitGroup
	rehearsal.Go(func() { refusals, unusable = l.rehearseAll(ctx) })
	reports := askAll(ctx, l.ends.links, l.timing.slow)
	rehearsal.Wait()
	refuses := func(url string) bool {
		return slices.ContainsFunc(refusals, func(p problem.Problem) bool { return p.Device == url })
	}
	for i, r := range reports {
		if refuses(r.url) { // its status may be that of another cluster
			reports[i] = report{url: r.url, err: errRefuses}
		}
	}
	others, absent := l.absentees(ctx, reports)
	absent = append(slices.DeleteFunc(absent, func(p problem.Problem) bool { return refuses(p.Device) }), refusals...)
	l.endStartWait(l.roster.members, slices.Concat(reports, others))
	s := survey{warnings: absent, seats: l.seating.seats(ctx, l.roster.voters(slices.Concat(reports, others)), l.roster.working(reports))}
	s.unusable = unusable
	for _, r := range reports {
		if r.denied() {
			s.warnings = append(s.warnings, deniedWarning)
		}
		got := r.status
		if got == nil {
			continue
		}
		if got.Leader != 0 {
			leader = got.Leader
		}
		problems, warnings := flawsOf(got.Version)
		s.problems, s.warnings = append(s.problems, problems...), append(s.warnings, warnings...)
		s.warnings = append(s.warnings, l.opt.spaceWarning(got))
		s.versions = append(s.versions, got.Version)
		for _, e := range got.Errors {
			if strings.Contains(e, "NOSPACE") {
				s.full, s.problems = true, append(s.problems, fullProblem)
				continue
			}
			if e != rpctypes.ErrNoLeader.Error() { // absentees names that member
				s.problems = append(s.problems, problem.Problem{Code: problem.EtcdAlarm, What: "etcd reports " + e, Remedy: "see etcdctl alarm list"})
			}
		}
	}
	s.warnings = append(s.warnings, l.compact(ctx), l.sizeWarning(ctx))
	s.warnings = slices.DeleteFunc(s.warnings, problem.Problem.IsZero)
	s.leader = l.roster.name(leader)
	if ctx.Err() != nil { // what was cut short says nothing of etcd
		return
	}
	s.versions = slices.Compact(slices.Sorted(slices.Values(s.versions)))
	for _, list := range []*[]problem.Problem{&s.problems, &s.warnings} {
		slices.SortFunc(*list, func(a, b problem.Problem) int { return cmp.Compare(a.What, b.What) })
		*list = slices.Compact(*list)
	}
	l.mu.Lock()
	was := l.survey
	l.survey = s
	l.mu.Unlock()
	for _, p := range slices.Concat(s.problems, s.warnings) {
		if !slices.Contains(was.problems, p) && !slices.Contains(was.warnings, p) {
			l.log.Warn("etcd needs attention", "what", p.String())
		}
	}
}
