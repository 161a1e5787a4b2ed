package promise

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/internal/network/limit"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// authority is the directory of one.
type authority string

func newAuthority(t *testing.T, cluster string) authority {
	dir := t.TempDir()
	must(cert.Init(dir, cluster))
	return authority(dir)
}

func (a authority) node(name string) *cert.TLS {
	f := must(cert.Issue(string(a), name))
	return must(cert.Load(f.CA, f.Cert, f.Key))
}

func (a authority) tenant(cluster, name string) *cert.TLS {
	f := must(cert.Admit(string(a), cluster, name))
	return must(cert.LoadGuest(f.CA, f.Cert, f.Key))
}

func pair(t *testing.T) (db1, db2 *cert.TLS) {
	a := newAuthority(t, "orders")
	return a.node("db1"), a.node("db2")
}

var (
	fromDB1 = claim.PromiseRequest{Boot: arbiter.Boot{Node: "db1"}, Era: 1, Renewals: 7, Up: 2}
	byDB2   = claim.Promise{Boot: arbiter.Boot{Node: "db2"}}
)

func promises(context.Context, claim.PromiseRequest) (claim.Promise, error) { return byDB2, nil }

func listen(t *testing.T) net.Listener {
	ln := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { ln.Close() })
	return ln
}

func options(own *cert.TLS, peer string, ln net.Listener) Options {
	return Options{Cluster: "orders", TLS: own, Peers: map[string]netip.AddrPort{peer: netip.MustParseAddrPort(ln.Addr().String())}}
}

// serve runs a server whose only peer is db1.
func serve(t *testing.T, own *cert.TLS, successor Successor) net.Listener {
	ln := listen(t)
	var wg sync.WaitGroup
	wg.Go(func() { NewServer(options(own, "db1", ln), successor).Serve(t.Context(), ln) })
	t.Cleanup(wg.Wait)
	return ln
}

// fake calls a function for each connection, and then closes it.
func fake(t *testing.T, config *tls.Config, each func(*tls.Conn)) net.Listener {
	ln := listen(t)
	go func() {
		for raw, err := ln.Accept(); err == nil; raw, err = ln.Accept() {
			go func() {
				defer raw.Close()
				each(tls.Server(raw, config))
			}()
		}
	}()
	return ln
}

func configOf(own *cert.TLS) *tls.Config { return Options{Cluster: "orders", TLS: own}.tlsConfig() }

func client(t *testing.T, own *cert.TLS, db2 net.Listener) *Client {
	c := NewClient(options(own, "db2", db2))
	t.Cleanup(c.Close)
	return c
}

func TestOnlyTheNamedMembersAskAndAnswer(t *testing.T) {
	own, twin, shared, other := newAuthority(t, "orders"), newAuthority(t, "orders"), newAuthority(t, "arbiters"), newAuthority(t, "shop")
	// A trusting node has all these authorities in its file.
	var bundle []byte
	for _, a := range []authority{own, twin, other} {
		bundle = append(bundle, must(os.ReadFile(string(a)+"/ca.crt"))...)
	}
	trusting := func(n *cert.TLS) *cert.TLS {
		ca := t.TempDir() + "/ca.crt"
		must(0, os.WriteFile(ca, bundle, 0o600))
		return must(cert.Load(ca, n.Files().Cert, n.Files().Key))
	}
	db1, db2, db3, shop1, shop2 := own.node("db1"), own.node("db2"), own.node("db3"), other.node("db1"), other.node("db2")
	tenant1, tenant2 := shared.tenant("orders", "db1"), shared.tenant("orders", "db2")
	for name, row := range map[string]struct {
		asker, successor  *cert.TLS
		cluster, as, want string
	}{
		"members":                      {asker: db1, successor: db2},
		"members of a renamed cluster": {asker: shop1, successor: shop2},
		"tenants":                      {asker: tenant1, successor: tenant2},
		"in another node's name":       {asker: db1, successor: db2, as: "db3", want: `for node "db1", not for "db3"`},
		"an unlisted node asks":        {asker: db3, successor: db2, as: "db3", want: `no other member "db3"`},
		"another node answers":         {asker: db1, successor: db3, want: `for node "db3"`},
		"another authority answers": {asker: db1, successor: twin.node("db2"),
			want: "different certificate authorities"},
		"another authority asks": {asker: trusting(twin.node("db1")), successor: db2, want: " "},
		"another cluster's file asks": {asker: db1, successor: db2, cluster: "shop",
			want: `belongs to cluster "orders"`},
		"another cluster asks": {asker: trusting(shop1), successor: trusting(db2), want: " "},
		"another cluster answers": {asker: trusting(db1), successor: trusting(shop2),
			want: `not for cluster "orders"`},
		"another tenant asks":         {asker: shared.tenant("shop", "db1"), successor: tenant2, want: " "},
		"another tenant answers":      {asker: tenant1, successor: shared.tenant("shop", "db2"), want: `for cluster "shop"`},
		"an arbiter answers a tenant": {asker: tenant1, successor: shared.node("db2"), want: "names no cluster"},
	} {
		t.Run(name, func(t *testing.T) {
			var asked atomic.Int32
			req := fromDB1
			req.Boot.Node = cmp.Or(row.as, "db1")
			c := client(t, row.asker, serve(t, row.successor, func(_ context.Context, got claim.PromiseRequest) (claim.Promise, error) {
				if asked.Add(1); got != req {
					t.Errorf("request %+v", got)
				}
				return byDB2, nil
			}))
			c.opt.Cluster = cmp.Or(row.cluster, "orders")
			got, err := c.Ask(t.Context(), "db2", req)
			switch probed := c.Probe(t.Context(), "db2"); {
			case row.want == "" && (err != nil || probed != nil || got != byDB2 || asked.Load() != 1):
				t.Errorf("%+v, %v; probe: %v; %d requests", got, err, probed, asked.Load())
			case row.want != "" && (err == nil || !strings.Contains(err.Error(), row.want) || asked.Load() != 0):
				t.Errorf("%v after %d requests, want %q", err, asked.Load(), row.want)
			}
		})
	}
}

func TestABadAnswerIsNoPromise(t *testing.T) {
	db1, db2 := pair(t)
	for name, reply := range map[string]any{
		"of another request": answer{ID: 2, Promise: byDB2},
		"of another node":    answer{ID: 1, Promise: claim.Promise{Boot: fromDB1.Boot}},
		"empty":              answer{ID: 1},
		"an error":           answer{ID: 1, Error: "stopping", Promise: byDB2},
		"too long":           map[string]any{"id": 1, "promise": byDB2, "more": strings.Repeat("x", maxMessage)},
		"garbage":            "garbage",
	} {
		ln := fake(t, configOf(db2), func(c *tls.Conn) {
			_ = wire.Read(c, new(request), maxMessage)
			_ = wire.Write(c, reply, 2*maxMessage)
		})
		if got, err := client(t, db1, ln).Ask(t.Context(), "db2", fromDB1); err == nil {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestASilentRequestHoldsUpNoOtherAndItsLateAnswerIsLost(t *testing.T) {
	db1, db2 := pair(t)
	arrived, late := make(chan bool), make(chan bool)
	c := client(t, db1, serve(t, db2, func(_ context.Context, r claim.PromiseRequest) (claim.Promise, error) {
		if r == fromDB1 {
			return claim.Promise{Boot: byDB2.Boot, Refusal: "no"}, nil
		}
		close(arrived)
		<-late
		return byDB2, nil
	}))
	refused := func() {
		t.Helper()
		if got, err := c.Ask(t.Context(), "db2", fromDB1); err != nil || got.Refusal != "no" {
			t.Errorf("%+v, %v", got, err)
		}
	}
	refused()
	ctx, giveUp := context.WithCancel(t.Context())
	go func() {
		<-arrived
		refused()
		giveUp()
	}()
	if _, err := c.Ask(ctx, "db2", claim.PromiseRequest{Boot: fromDB1.Boot}); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	close(late)
	refused()
}

func TestAPeerThatNeverSpeaksGetsALimitedNumberOfConnections(t *testing.T) {
	db1, _ := pair(t)
	ln := listen(t)
	c := client(t, db1, ln)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for range maxConns - 1 {
		wg.Go(func() {
			if _, err := c.Ask(ctx, "db2", fromDB1); !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
		})
		defer must(ln.Accept()).Close()
	}
	if err := c.Probe(ctx, "db2"); err == nil || !strings.Contains(err.Error(), "too many") {
		t.Error(err)
	}
	cancel()
	wg.Wait()
}

func TestAClosedConnectionIsReplacedWithTheRenewedCertificate(t *testing.T) {
	a := newAuthority(t, "orders")
	serials := make(chan string, 2)
	c := client(t, a.node("db1"), fake(t, configOf(a.node("db2")), func(c *tls.Conn) {
		var req request
		if wire.Read(c, &req, maxMessage) == nil {
			serials <- c.ConnectionState().PeerCertificates[0].SerialNumber.String()
			_ = wire.Write(c, answer{ID: req.ID, Promise: byDB2}, maxMessage)
		}
	}))
	must(c.Ask(t.Context(), "db2", fromDB1))
	must(0, os.Chtimes(must(cert.Renew(string(a), "", "db1")).Cert, time.Time{}, time.Now().Add(time.Hour)))
	must(c.Ask(t.Context(), "db2", fromDB1))
	if first := <-serials; first == <-serials {
		t.Error("the former certificate is still in use")
	}
}

func TestAProbeDialsAnewAndLeavesItsConnectionOpen(t *testing.T) {
	db1, db2 := pair(t)
	ln := serve(t, db2, promises)
	c := client(t, db1, ln)
	must(0, c.Probe(t.Context(), "db2"))
	ln.Close()
	if c.Probe(t.Context(), "db2") == nil {
		t.Error("the probe missed the closed port")
	}
	must(c.Ask(t.Context(), "db2", fromDB1))
}

func TestAnOlderReleaseIsSentNothing(t *testing.T) {
	db1, db2 := pair(t)
	read := make(chan []byte, 1)
	ln := fake(t, db2.Server, func(c *tls.Conn) {
		b, _ := io.ReadAll(c)
		read <- b
	})
	if err := client(t, db1, ln).Probe(t.Context(), "db2"); !errors.Is(err, ErrOff) || len(<-read) > 0 {
		t.Error(err)
	}
}

func TestGarbageAndIdleConnectionsLockNobodyOut(t *testing.T) {
	db1, db2 := pair(t)
	ln := serve(t, db2, promises)
	plain := func() net.Conn { return must(net.Dial("tcp", ln.Addr().String())) }
	secured := func() net.Conn { return tls.Client(plain(), configOf(db1)) }
	closed := func(what string, c net.Conn) {
		defer c.Close()
		must(0, c.SetDeadline(time.Now().Add(idleLimit/2)))
		if _, err := io.ReadAll(c); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%q stays connected", what)
		}
	}
	for _, garbage := range []string{"GET / HTTP/1.0\r\n\r\n", "\x00\x00\x00\x02{{"} {
		for _, c := range []net.Conn{plain(), secured()} {
			must(io.WriteString(c, garbage))
			closed(garbage, c)
		}
	}
	for range 2 * limit.MaxHandshakes {
		defer plain().Close()
	}
	var conns []net.Conn
	for range maxConns {
		c := secured()
		defer c.Close()
		must(exchange(t.Context(), c, request{Cluster: "orders"}))
		conns = append(conns, c)
	}
	must(client(t, db1, ln).Ask(t.Context(), "db2", fromDB1))
	closed("the oldest", conns[0])
}

func TestACheckPassesOnlyIfTheMemberSaysSo(t *testing.T) {
	db1, db2 := pair(t)
	for want, check := range map[string]func(context.Context, string) error{
		"":                  func(context.Context, string) error { return nil },
		"no renewal by db1": func(_ context.Context, member string) error { return errors.New("no renewal by " + member) },

		"db2 runs an older release, which can't report that": nil,
	} {
		ln := listen(t)
		o := options(db2, "db1", ln)
		o.Check = check
		server := NewServer(o, func(context.Context, claim.PromiseRequest) (claim.Promise, error) {
			t.Error("a check asked for a promise")
			return byDB2, nil
		})
		var wg sync.WaitGroup
		wg.Go(func() { server.Serve(t.Context(), ln) })
		t.Cleanup(wg.Wait)
		if got := must(client(t, db1, ln).Check(t.Context(), "db2")); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
