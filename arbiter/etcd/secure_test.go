package etcd

import (
	"context"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/test/kit/arbitertest"
	"github.com/solevip/solevip/test/kit/tier"
)

// A user that may do nothing but read and write its ledger's prefix, over mutual TLS.
func TestTLSAndAUserOfItsOwn(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	dir := t.TempDir()
	if _, err := cert.Init(dir, "orders"); err != nil {
		t.Fatal(err)
	}
	server, err := cert.Issue(dir, "etcd", "127.0.0.1", "localhost")
	if err != nil {
		t.Fatal(err)
	}
	client, err := cert.Issue(dir, "a")
	if err != nil {
		t.Fatal(err)
	}
	e := startEtcdAt(t, "https", &TLS{CA: client.CA, Cert: client.Cert, Key: client.Key}, debianEtcd(t), "--bcrypt-cost", "4",
		"--cert-file", server.Cert, "--key-file", server.Key, "--trusted-ca-file", server.CA, "--client-cert-auth")
	root := e.client()
	enableAuth(t, root)

	o := testOptions(t, e, longTTL, "orders", "a")
	o.TLS, o.User, o.Password = e.tls, "solevip", "secret"
	l := opened(t, o)
	must(t, l, arbiter.Register{Boot: arbitertest.Boot("a")})
	r := must(t, l, arbiter.Renew{Boot: arbitertest.Boot("a")})
	for got := range l.Watch(t.Context()) {
		if got.Index >= r.Index {
			break
		}
	}
	for name, c := range map[string]struct {
		change func(*Options)
		want   string
	}{
		"a wrong password":         {func(o *Options) { o.Password = "guess" }, "authentication failed"},
		"no user":                  {func(o *Options) { o.User, o.Password = "", "" }, "user"},
		"another cluster's prefix": {func(o *Options) { o.Cluster = "payments" }, "readwrite permission"},
	} {
		t.Run(name, func(t *testing.T) {
			o := o
			o.Dir = t.TempDir()
			c.change(&o)
			if says := e.refusal(o, c.want); strings.Contains(says, "guess") {
				t.Errorf("it tells the password: %s", says)
			}
		})
	}
	t.Run("no certificate", func(t *testing.T) {
		o := o
		o.Dir, o.TLS = t.TempDir(), &TLS{CA: client.CA}
		l, err := Open(t.Context(), o)
		if err != nil {
			return
		}
		defer l.Close()
		if _, err := try(l, arbiter.Renew{Boot: arbitertest.Boot("a")}, time.Second); err == nil {
			t.Error("a node without a certificate was heard")
		}
	})
}

// enableAuth makes a user solevip that may use /solevip/orders/ only.
func enableAuth(t *testing.T, c *clientv3.Client) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	const prefix = "/solevip/orders/"
	for _, step := range []func() (any, error){
		func() (any, error) { return c.RoleAdd(ctx, "root") },
		func() (any, error) { return c.UserAdd(ctx, "root", "toor") },
		func() (any, error) { return c.UserGrantRole(ctx, "root", "root") },
		func() (any, error) { return c.RoleAdd(ctx, "orders") },
		func() (any, error) {
			return c.RoleGrantPermission(ctx, "orders", prefix, clientv3.GetPrefixRangeEnd(prefix), clientv3.PermissionType(clientv3.PermReadWrite))
		},
		func() (any, error) { return c.UserAdd(ctx, "solevip", "secret") },
		func() (any, error) { return c.UserGrantRole(ctx, "solevip", "orders") },
		func() (any, error) { return c.AuthEnable(ctx) },
	} {
		_, err := step()
		if err != nil && !unanswered(err) {
			t.Fatalf("enable authentication: %v", err)
		}
		// A repeated step is refused if the unanswered one was carried out.
		for unanswered(err) && ctx.Err() == nil {
			sleep.For(ctx, 20*time.Millisecond)
			_, err = step()
		}
	}
}
