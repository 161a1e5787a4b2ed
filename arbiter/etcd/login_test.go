package etcd

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/arbitertest"
	"github.com/solevip/solevip/test/kit/tier"
)

// tokens returns each endpoint's token, or "" while it has none that is thought to be valid.
func tokens(l *Ledger) (all []string) {
	for _, link := range l.ends.links {
		g := link.login
		g.mu.Lock()
		if all = append(all, ""); g.valid {
			all[len(all)-1] = g.token
		}
		g.mu.Unlock()
	}
	return all
}

// etcd 3.4.23 forgets its tokens at a restart, and refuses a login that carries one of them. The
// hashes have etcd's default cost.
func TestARefusedTokenCostsOneLogin(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	e := startEtcd(t, debianEtcd(t))
	enableAuth(t, e.client())
	o := testOptions(t, e, slowTTL, "orders", "a")
	o.User, o.Password, o.surveyEvery = "solevip", "secret", quickSurveys
	l := opened(t, o)
	must(t, l, arbiter.Register{Boot: arbitertest.Boot("a")})
	e.until("a login at each endpoint", func(context.Context) bool { return !slices.Contains(tokens(l), "") })
	for i, m := range e.members {
		before := tokens(l)
		e.kill(m)
		must(t, l, arbiter.Renew{Boot: arbitertest.Boot("a")})
		e.start(m)
		e.until("a request at "+m.name, func(ctx context.Context) bool {
			_, err := rehearse(ctx, l.ends.links[i])
			return err == nil
		})
		after := tokens(l)
		if before[i] = after[i]; !slices.Equal(before, after) {
			t.Errorf("the restart of %s has changed the other members' tokens from %q to %q", m.name, before, after)
		}
	}

	// Many requests and a watch meet a token that etcd doesn't know.
	link := l.ends.links[0]
	var logins atomic.Int32
	count := func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, send grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		err := send(ctx, method, req, reply, cc, opts...)
		if strings.HasSuffix(method, "/Authenticate") && err == nil {
			logins.Add(1)
		}
		return err
	}
	counted := link.anonymousTo(link.url)
	counted.login = newLogin(o.User, o.Password, l.timing)
	counted.login.token, counted.login.valid = "forgotten.1", true
	counted.conf.DialOptions = append(slices.Clone(counted.conf.DialOptions), grpc.WithChainUnaryInterceptor(count))
	defer counted.close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	results := make(chan error)
	for range 20 {
		go func() { _, err := rehearse(ctx, counted); results <- err }()
	}
	for range 20 {
		if err := <-results; err != nil && !unanswered(err) {
			t.Error(err)
		}
	}
	e.until("a watch", func(ctx context.Context) bool {
		c, err := counted.open(ctx)
		return err == nil && (<-c.Watch(ctx, l.prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())).Created
	})
	if n := logins.Load(); n != 1 {
		t.Errorf("%d logins", n)
	}

	// A token from before a restore names a Raft index that etcd would wait for.
	counted.login.mu.Lock()
	counted.login.token, counted.login.worked = "restored.99999999", time.Now().Add(-trustedFor)
	counted.login.mu.Unlock()
	e.until("a request despite a token from the future", func(ctx context.Context) bool {
		_, err := rehearse(ctx, counted)
		return err == nil
	})
}

func TestASpareThatRefusesIsMoreThanAWarning(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	serve := func(dir string) (*members, *TLS) {
		if _, err := cert.Init(dir, "orders"); err != nil {
			t.Fatal(err)
		}
		f, err := cert.Issue(dir, "etcd", "127.0.0.1")
		if err != nil {
			t.Fatal(err)
		}
		own := &TLS{CA: f.CA, Cert: f.Cert, Key: f.Key}
		return startEtcdAt(t, "https", own, debianEtcd(t), "--bcrypt-cost", "4", "--cert-file", f.Cert, "--key-file", f.Key), own
	}
	e, own := serve(t.TempDir())
	enableAuth(t, e.client())
	untrusted, _ := serve(t.TempDir())
	other := startEtcdAt(t, "https", own, debianEtcd(t), e.extra...)

	// The last endpoint leads to whichever member the test chooses.
	const spare = "127.0.0.1:1"
	var behind atomic.Pointer[member]
	behind.Store(e.members[2])
	o := testOptions(t, e, slowTTL, "orders", "a")
	o.TLS, o.User, o.Password, o.surveyEvery = own, "solevip", "secret", quickSurveys
	o.Endpoints[2] = "https://" + spare
	o.dial = func(ctx context.Context, address string) (net.Conn, error) {
		if address == spare {
			address = arbitertest.Local(behind.Load().client)
		}
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	l := opened(t, o)
	must(t, l, arbiter.Register{Boot: arbitertest.Boot("a")})
	leadTo := func(m *member) {
		behind.Store(m)
		if c, _, err := l.ends.links[2].connect(); err == nil {
			l.ends.links[2].drop(c)
		}
	}
	refused := func(context.Context) bool {
		return slices.ContainsFunc(l.Status().Problems, func(p problem.Problem) bool { return p.Code == problem.LedgerSpareRefuses && p.Node == "a" })
	}
	expect := func(m *member, words ...string) {
		t.Helper()
		leadTo(m)
		e.warns(l, append(words, "a can't use etcd endpoint https://"+spare)...)
		if must(t, l, arbiter.Renew{Boot: arbitertest.Boot("a")}); l.Status().WentBack {
			t.Errorf("%+v", l.Status())
		}
		leadTo(e.members[2])
		e.until("the refusal to end", func(ctx context.Context) bool { return !refused(ctx) })
	}
	expect(untrusted.members[0], "unknown authority", "--cert-file")
	expect(other.members[0], "belongs to etcd cluster", "ledger.etcd.endpoints")

	e.kill(e.members[2])
	e.warns(l, "is not responding")
	if refused(t.Context()) {
		t.Errorf("a stopped member refuses: %+v", l.Status().Problems)
	}
}
