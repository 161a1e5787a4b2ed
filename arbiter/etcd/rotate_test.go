package etcd

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/arbitertest"
	"github.com/solevip/solevip/test/kit/tier"
)

// onBothReleases runs a test with Debian's etcd, and in the long tier with a current one.
func onBothReleases(t *testing.T, test func(t *testing.T, binary string)) {
	t.Parallel()
	t.Run("debian", func(t *testing.T) { test(t, debianEtcd(t)) })
	t.Run("current", func(t *testing.T) {
		tier.Long(t)
		test(t, currentEtcd(t))
	})
}

// issueForEtcd makes an authority with a certificate for the servers, and one for a client.
func issueForEtcd(t *testing.T) (server, client TLS) {
	t.Helper()
	dir := t.TempDir()
	_, errCA := cert.Init(dir, "orders")
	s, errServer := cert.Issue(dir, "etcd", "127.0.0.1", "localhost")
	c, errClient := cert.Issue(dir, "a")
	if err := errors.Join(errCA, errServer, errClient); err != nil {
		t.Fatal(err)
	}
	return TLS(s), TLS(c)
}

func demandingCertificates(server TLS) []string {
	return []string{"--bcrypt-cost", "4", "--client-cert-auth",
		"--cert-file", server.Cert, "--key-file", server.Key, "--trusted-ca-file", server.CA}
}

// overwrite gives files the contents of others.
func overwrite(t *testing.T, to, from TLS) {
	t.Helper()
	for path, source := range map[string]string{to.CA: from.CA, to.Cert: from.Cert, to.Key: from.Key} {
		text, err := os.ReadFile(source)
		if err = errors.Join(err, os.WriteFile(path, text, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

// reports waits until the status has a problem with a text, or for "" until it has none of that code.
func (e *members) reports(l *Ledger, code problem.Code, text string) {
	e.t.Helper()
	e.until(string(code)+" with "+text, func(context.Context) bool {
		all := l.Status().Problems
		i := slices.IndexFunc(all, func(p problem.Problem) bool { return p.Code == code })
		return i < 0 && text == "" || i >= 0 && text != "" && strings.Contains(all[i].String(), text)
	})
}

func (e *members) renews(l *Ledger) {
	e.t.Helper()
	e.until("a renewal", func(context.Context) bool {
		_, err := try(l, arbiter.Renew{Boot: arbitertest.Boot("a")}, time.Second)
		return err == nil
	})
}

func (e *members) changePassword(password string) {
	e.t.Helper()
	e.until("a changed password", func(ctx context.Context) bool {
		root, err := clientv3.New(clientv3.Config{
			Endpoints: e.endpoints(), Username: "root", Password: "toor", Context: ctx, Logger: zap.NewNop(),
		})
		if err != nil {
			return false
		}
		defer root.Close()
		_, err = root.UserChangePassword(ctx, "solevip", password)
		return err == nil
	})
}

func TestThePasswordChangesInEitherOrder(t *testing.T) {
	tier.Lab(t)
	onBothReleases(t, func(t *testing.T, binary string) {
		e := startEtcdAt(t, "http", nil, binary, "--bcrypt-cost", "4")
		enableAuth(t, e.client())
		var file atomic.Value
		file.Store("secret")
		o := testOptions(t, e, longTTL, "orders", "a")
		o.User, o.Password, o.Insecure, o.surveyEvery = "solevip", "secret", false, 100*time.Millisecond
		o.ReadPassword = func() (string, error) { return file.Load().(string), nil }
		o.InUseFile = filepath.Join(t.TempDir(), "in-use.json")
		l := opened(t, o)
		must(t, l, arbiter.Register{Boot: arbitertest.Boot("a")})

		e.changePassword("second")
		e.reports(l, problem.EtcdRefuses, "present password into ledger.etcd.password_file")
		file.Store("second")
		e.renews(l)
		e.until("the password at every endpoint", func(context.Context) bool {
			return !slices.ContainsFunc(l.ends.links, func(k *link) bool { return k.inUse().Password != "second" })
		})

		file.Store("third")
		o.Password, o.Inherit = "third", true
		for range 2 { // reloads
			l.Close()
			l = opened(t, o)
			e.renews(l)
			e.reports(l, problem.EtcdCredentialsUnused, "authentication failed")
		}
		e.changePassword("third")
		e.reports(l, problem.EtcdCredentialsUnused, "")
		e.renews(l)
	})
}

func TestAuthenticationIsEnabledBesideClientCertificates(t *testing.T) {
	tier.Lab(t)
	onBothReleases(t, func(t *testing.T, binary string) {
		server, client := issueForEtcd(t)
		e := startEtcdAt(t, "https", &client, binary, demandingCertificates(server)...)
		o := testOptions(t, e, longTTL, "orders", "a")
		o.TLS, o.User, o.Password, o.Insecure = &client, "solevip", "secret", false
		l := opened(t, o)
		must(t, l, arbiter.Register{Boot: arbitertest.Boot("a")})
		enableAuth(t, e.client())
		e.renews(l)
	})
}

func TestTheAuthorityChangesInEitherOrder(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	server, client := issueForEtcd(t)
	e := startEtcdAt(t, "https", &client, debianEtcd(t), demandingCertificates(server)...)
	o := testOptions(t, e, longTTL, "orders", "a")
	o.TLS, o.surveyEvery = &client, 100*time.Millisecond
	l := opened(t, o)
	must(t, l, arbiter.Register{Boot: arbitertest.Boot("a")})
	restart := func(next TLS, some ...*member) {
		e.extra = demandingCertificates(next)
		for _, m := range some {
			e.kill(m)
			e.start(m)
		}
	}

	nextServer, nextClient := issueForEtcd(t)
	restart(nextServer, e.members...)
	e.reports(l, problem.EtcdRefuses, "unknown authority")
	overwrite(t, client, nextClient)
	e.renews(l)

	nextServer, nextClient = issueForEtcd(t)
	overwrite(t, client, nextClient)
	e.reports(l, problem.EtcdCredentialsUnused, "unknown authority")
	for _, m := range e.members {
		e.renews(l)
		restart(nextServer, m)
	}
	e.reports(l, problem.EtcdCredentialsUnused, "")
	e.renews(l)
}

func TestNoLedgerIsMadeInAnOpenEtcd(t *testing.T) {
	tier.Lab(t)
	onBothReleases(t, func(t *testing.T, binary string) {
		e := startEtcdAt(t, "http", nil, binary, "--bcrypt-cost", "4")
		o := testOptions(t, e, longTTL, "orders", "a")
		o.User, o.Password = "solevip", "secret" // they prove nothing while authentication is off
		o.Insecure, o.surveyEvery = false, 100*time.Millisecond
		e.refusal(o, "ledger.etcd.insecure: true")
		e.until("an etcd that was never written to", func(ctx context.Context) bool {
			got, err := e.client().Get(ctx, "", clientv3.WithPrefix())
			return err == nil && got.Count == 0 && got.Header.Revision == 1
		})

		chosen := o
		chosen.Insecure = true
		l := opened(t, chosen)
		must(t, l, arbiter.Register{Boot: arbitertest.Boot("a")})
		e.reports(l, problem.EtcdOpen, "")
		l.Close()

		l = opened(t, o) // as after an upgrade
		e.renews(l)
		e.reports(l, problem.EtcdOpen, "Securing etcd")
		if _, err := l.Import(t.Context(), arbiter.Record{}); !errors.Is(err, ErrOpen) {
			t.Errorf("import: %v", err)
		}
		enableAuth(t, e.client())
		e.reports(l, problem.EtcdOpen, "")
		e.renews(l)
	})
}

func TestAClientCertificateThatEtcdDoesNotDemandProtectsNothing(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	server, client := issueForEtcd(t)
	e := startEtcdAt(t, "https", &client, debianEtcd(t), "--cert-file", server.Cert, "--key-file", server.Key)
	o := testOptions(t, e, longTTL, "orders", "a")
	o.TLS, o.Insecure = &client, false
	e.refusal(o, "takes writes without credentials")
}
