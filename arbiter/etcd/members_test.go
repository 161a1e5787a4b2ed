package etcd

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/arbitertest"
	"github.com/solevip/solevip/test/kit/tier"
)

const quickSurveys = 100 * time.Millisecond

// warns waits until a ledger has a warning with all these parts.
func (e *members) warns(l *Ledger, parts ...string) {
	e.t.Helper()
	e.until("a warning of "+strings.Join(parts, ", "), func(context.Context) bool { return hasWarning(l, parts...) })
}

func hasWarning(l *Ledger, parts ...string) bool {
	return slices.ContainsFunc(l.Status().Warnings, func(w string) bool {
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(w, part) })
	})
}

func TestAnAbsentMemberIsAWarning(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	e := startEtcd(t, debianEtcd(t))
	m := e.members[(slices.Index(e.members, e.leader())+1)%3]
	url := "http://" + m.clients.Address()
	open := func(node string, endpoints []string) *Ledger {
		o := testOptions(t, e, longTTL, "absent", node)
		o.Endpoints, o.surveyEvery = endpoints, quickSurveys
		return opened(t, o)
	}
	listed := open("a", e.endpoints())
	e.kill(m)
	unlisted := open("b", slices.DeleteFunc(e.endpoints(), func(u string) bool { return u == url })) // it never saw that member
	for _, l := range []*Ledger{listed, unlisted} {
		e.warns(l, "member "+m.name, url, "is not responding", "2 of 3", "etcd loses quorum if one more fails")
		e.seated(l, m.name)
	}
	e.start(m)
	e.seated(listed)
	e.seated(unlisted)
	e.until("the warnings to go", func(context.Context) bool { return !hasWarning(listed, url) && !hasWarning(unlisted, url) })
	e.isolate(m)
	e.warns(listed, "member "+m.name, "is cut off")
	e.seated(listed, m.name)
}

// seated waits until a ledger has three seats, and reaches all but those named.
func (e *members) seated(l *Ledger, but ...string) {
	e.t.Helper()
	e.until("all seats reached but "+strings.Join(but, ", "), func(context.Context) bool {
		seats := l.Status().Seats
		return len(seats) == 3 && !slices.ContainsFunc(seats, func(s arbiter.Seat) bool { return s.Reached == slices.Contains(but, s.Name) })
	})
}

func TestSeats(t *testing.T) {
	for _, row := range []struct {
		name               string
		members, endpoints string   // one letter each; L is a learner, and a and b are nodes
		surveys            []string // the endpoints that are silent in each
		want               string
	}{
		{"one slow answer", "abc", "abc", []string{"", "c"}, "a@a b@b c@"},
		{"two in a row", "abc", "abc", []string{"", "c", "c"}, "a@a b@b -c@"},
		{"never reached", "abc", "abc", []string{"c"}, "a@a b@b -c@"},
		{"a learner has no seat", "abL", "abL", []string{""}, "a@a b@b"},
		{"a member that can't be asked", "abc", "ab", []string{""}, "a@a b@b c@"},
		{"it hides no other's absence", "abc", "ab", []string{"", "b", "b"}, "a@a<a -b@b<a c@<a"},
		{"nor does any other answer", "abc", "ab", []string{"", "ab"}, ""},
		{"no right to list the members", "", "abc", []string{"", "b", "b"}, "//a@a -//b@b //c@"},
		{"one endpoint is left", "abc", "abc", []string{"bc", "bc"}, "a@a<a -b@b<a -c@<a"},
	} {
		r := roster{ids: map[string]uint64{}, misses: map[string]int{}}
		for _, name := range row.members {
			r.members = append(r.members, &pb.Member{ID: uint64(name), Name: string(name), ClientURLs: []string{"//" + string(name)}, IsLearner: name == 'L'})
		}
		s := seating{nodeAt: func(names ...string) string { return map[string]string{"a": "a", "b": "b"}[names[0]] }}
		var got []string
		for _, silent := range row.surveys {
			var reports []report
			for _, name := range row.endpoints {
				reports = append(reports, report{url: "//" + string(name)})
				if strings.ContainsRune(silent, name) {
					reports[len(reports)-1].err = context.DeadlineExceeded
				}
			}
			r.note(reports)
			got = nil
			for _, seat := range s.seats(t.Context(), r.voters(reports), r.working(reports)) {
				got = append(got, map[bool]string{false: "-"}[seat.Reached]+seat.Name+"@"+seat.Node+strings.TrimSuffix("<"+seat.Through, "<"))
			}
		}
		if got := strings.Join(got, " "); got != row.want {
			t.Errorf("%s: %q, want %q", row.name, got, row.want)
		}
	}
}

func TestWhatIsSaidOfMembers(t *testing.T) {
	silence := context.DeadlineExceeded
	for _, row := range []struct {
		name    string
		members string   // one letter each; L is a learner
		surveys []string // the endpoints that are silent in each
		want    string
	}{
		{"one slow answer", "abc", []string{"a"}, ""},
		{"slow answers now and then", "abc", []string{"a", "", "a"}, ""},
		{"one of three", "abc", []string{"a", "a"}, "member a (a) is not responding; 2 of 3 members are left, so etcd loses quorum if one more fails"},
		{"one of five", "abcde", []string{"a", "a"}, "4 of 5 members are left, so etcd can lose 1 more"},
		{"two of three", "abc", []string{"ab", "ab"}, "only 1 of 3 members are reachable"},
		{"a learner has no vote", "abcL", []string{"L", "L"}, "member L (L) is not responding; see"},
		{"an endpoint of no member", "abc", []string{"x", "x"}, "endpoint x is not responding; start that etcd member, or correct"},
	} {
		r := roster{ids: map[string]uint64{}, misses: map[string]int{}}
		for _, name := range row.members {
			r.members = append(r.members, &pb.Member{ID: uint64(name), Name: string(name), ClientURLs: []string{string(name)}, IsLearner: name == 'L'})
		}
		var reports []report
		for _, silent := range row.surveys {
			reports = nil
			for _, url := range row.members + "x" {
				got := report{url: string(url)}
				if strings.ContainsRune(silent, url) {
					got.err = silence
				}
				reports = append(reports, got)
			}
			r.note(reports)
		}
		if got := strings.Join(problem.Texts(r.warnings(reports, nil)), "\n"); !strings.Contains(got, row.want) || row.want == "" && got != "" {
			t.Errorf("%s: %q, want %q", row.name, got, row.want)
		}
	}
}

// denier passes every call on to a member but the one for its status, as etcd 3.6.5 treats a user
// that is not root. With keepsList it also denies the member list, as 3.6.9 does.
type denier struct {
	member         *grpc.ClientConn
	url            string
	logins, denied atomic.Int64
	keepsList      atomic.Bool
}

func newDenier(t *testing.T, target string) *denier {
	t.Helper()
	member, err := grpc.NewClient(target, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	d := &denier{member: member, url: "http://" + ln.Addr().String()}
	server := grpc.NewServer(grpc.UnknownServiceHandler(d.pass))
	go server.Serve(ln)
	t.Cleanup(func() {
		server.Stop()
		member.Close()
	})
	return d
}

func (d *denier) pass(_ any, in grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(in)
	switch method {
	case "/etcdserverpb.Maintenance/Status":
		d.denied.Add(1)
		return rpctypes.ErrGRPCPermissionDenied
	case "/etcdserverpb.Cluster/MemberList":
		if d.keepsList.Load() {
			return rpctypes.ErrGRPCPermissionDenied
		}
	case "/etcdserverpb.Auth/Authenticate":
		d.logins.Add(1)
	}
	headers, _ := metadata.FromIncomingContext(in.Context())
	out, err := d.member.NewStream(metadata.NewOutgoingContext(in.Context(), headers), &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, method)
	if err != nil {
		return err
	}
	go func() {
		_ = relay(in.RecvMsg, out.SendMsg) // the member's answer says what came of it
		_ = out.CloseSend()
	}()
	return relay(out.RecvMsg, in.SendMsg)
}

// relay copies messages of any type: an empty one keeps the fields that it doesn't know.
func relay(receive, send func(any) error) error {
	for {
		var m pb.StatusRequest
		err := receive(&m)
		if err == nil {
			err = send(&m)
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func TestAnEtcdThatDeniesItsMemberList(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	e := startEtcdAt(t, "http", nil, debianEtcd(t))
	d := newDenier(t, arbitertest.Local(e.members[0].client))
	d.keepsList.Store(true)
	o := testOptions(t, e, slowTTL, "orders", "a")
	o.Endpoints, o.surveyEvery = []string{d.url}, quickSurveys
	l := opened(t, o)
	must(t, l, arbiter.Register{Boot: arbitertest.Boot("a")})
	e.warns(l, listDeniedWarning.What)
	d.keepsList.Store(false)
	e.until("the warning to end", func(context.Context) bool { return !hasWarning(l, listDeniedWarning.What) })
}

func TestAnEtcdThatDeniesItsStatus(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	e := startEtcdAt(t, "http", nil, debianEtcd(t), "--bcrypt-cost", "4", "--quota-backend-bytes", "2097152")
	enableAuth(t, e.client())
	d := newDenier(t, arbitertest.Local(e.members[0].client))
	o := testOptions(t, e, slowTTL, "orders", "a")
	o.Endpoints, o.User, o.Password, o.surveyEvery = []string{d.url}, "solevip", "secret", quickSurveys
	l := opened(t, o)
	must(t, l, arbiter.Register{Boot: arbitertest.Boot("a")})
	e.warns(l, "denies status requests from this user", "quota", "version", "3.6.12")

	// A request was not answered, so the member is in doubt until it gives a sign of life.
	link := l.ends.links[0]
	l.ends.verify(l.lifetime, link)
	e.until("the doubt to end", func(context.Context) bool { return !link.inDoubt() })
	logins, denied := d.logins.Load(), d.denied.Load()
	e.until("ten more surveys", func(context.Context) bool { return d.denied.Load() >= denied+10 })
	if more := d.logins.Load() - logins; more > 3 { // a busy machine may cost some
		t.Errorf("%d logins in ten surveys", more)
	}
	e.until("no member to be missed", func(context.Context) bool { return !hasWarning(l, "is not responding") })

	e.until("full", func(ctx context.Context) bool {
		c, err := link.open(ctx)
		if err == nil {
			_, err = c.Put(ctx, "/solevip/orders/filler", strings.Repeat("x", 200<<10))
		}
		return errors.Is(err, rpctypes.ErrNoSpace)
	})
	e.until("a problem that outlasts a read", func(ctx context.Context) bool {
		if _, err := try(l, arbiter.Renew{Boot: arbitertest.Boot("a")}, 200*time.Millisecond); err == nil {
			return false
		}
		_, err := l.Read(ctx)
		s := l.Status()
		return err == nil && !s.Quorum && s.Problem == fullProblem.String()
	})
}
