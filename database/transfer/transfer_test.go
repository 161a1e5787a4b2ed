package transfer

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/cert"
)

// pair sets up two nodes of one cluster, and an outsider from another. The first node serves what
// send writes.
func pair(t *testing.T, send func(to io.Writer) error, changes ...func(*Options)) (asks, outsider *Service) {
	t.Helper()
	load := func(dir, node string) *cert.TLS {
		f, err := cert.Issue(dir, node, "127.0.0.1")
		if err != nil {
			t.Fatal(err)
		}
		out, err := cert.Load(f.CA, f.Cert, f.Key)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	dir, elsewhere := t.TempDir(), t.TempDir()
	for _, d := range []string{dir, elsewhere} {
		if _, err := cert.Init(d, "orders"); err != nil {
			t.Fatal(err)
		}
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	at := netip.MustParseAddrPort(ln.Addr().String())
	o := Options{Self: "db1", Peers: map[string]netip.AddrPort{"db2": at}, TLS: load(dir, "db1"),
		Settings: func(_ context.Context, group string) (any, error) { return []string{group}, nil },
		Keys:     func(_ context.Context, group, node string) (any, error) { return []string{group, node}, nil },
		Send: func(_ context.Context, group string, to io.Writer) error {
			if group != "or/ders" {
				return errors.New("no such group")
			}
			return send(to)
		}}
	for _, change := range changes {
		change(&o)
	}
	gives := New(o)
	done := make(chan error, 1)
	go func() { done <- gives.Serve(ln) }()
	t.Cleanup(func() {
		if err := errors.Join(gives.Close(), <-done); err != nil {
			t.Error(err)
		}
	})
	peers := map[string]netip.AddrPort{"db1": at}
	return New(Options{Self: "db2", Peers: peers, TLS: load(dir, "db2")}), New(Options{Self: "db2", Peers: peers, TLS: load(elsewhere, "db2")})
}

func get(t *testing.T, s *Service, group string) (string, error) {
	t.Helper()
	r, err := s.Get(t.Context(), "db1", group)
	if err != nil {
		return "", err
	}
	defer r.Close()
	b, err := io.ReadAll(r)
	return string(b), err
}

func TestACopyArrivesWhole(t *testing.T) {
	data := strings.Repeat("0123456789abcdef", 1<<16)
	asks, outsider := pair(t, func(to io.Writer) error { _, err := io.WriteString(to, data); return err })
	if got, err := get(t, asks, "or/ders"); err != nil || got != data {
		t.Errorf("%d of %d bytes came, %v", len(got), len(data), err)
	}
	if _, err := get(t, asks, "orders"); err == nil || !strings.Contains(err.Error(), "no such group") {
		t.Errorf("an unknown group: %v", err)
	}
	if got, err := get(t, outsider, "or/ders"); err == nil {
		t.Errorf("a stranger got %d bytes", len(got))
	}
}

func TestACopyEndsBeforeItsSenderHasCleanedUp(t *testing.T) {
	received := make(chan struct{})
	defer close(received)
	asks, _ := pair(t, func(to io.Writer) error {
		defer func() { <-received }()
		out := &local.Framed{To: to}
		out.Write(make([]byte, 2*headerLength))
		return out.Close()
	})
	r, err := asks.Get(t.Context(), "db1", "or/ders")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if n, err := io.Copy(io.Discard, &local.Unframed{From: r}); err != nil || n != 2*headerLength {
		t.Errorf("%d bytes came, %v", n, err)
	}
}

func TestACopyThatBreaksOffSaysWhy(t *testing.T) {
	asks, _ := pair(t, func(to io.Writer) error {
		io.WriteString(to, strings.Repeat("x", 1<<16))
		return errors.New("the disk is broken")
	})
	if _, err := get(t, asks, "or/ders"); err == nil || !strings.Contains(err.Error(), "the disk is broken") {
		t.Errorf("half a copy ended with %v", err)
	}
}

func TestWithoutCertificatesNobodyGetsACopy(t *testing.T) {
	s := New(Options{Self: "db2", Peers: map[string]netip.AddrPort{"db1": netip.MustParseAddrPort("127.0.0.1:1")}})
	if _, err := s.Get(t.Context(), "db1", "orders"); err == nil || !strings.Contains(err.Error(), "cluster.tls") {
		t.Errorf("%v", err)
	}
}
