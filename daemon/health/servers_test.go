package health

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
)

// datagramServer answers the first datagram with several.
func datagramServer(t *testing.T, answers func(request []byte) [][]byte) string {
	c, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	go func() {
		b := make([]byte, 512)
		if n, from, err := c.ReadFrom(b); err == nil {
			for _, a := range answers(b[:n]) {
				c.WriteTo(a, from)
			}
		}
	}()
	return c.LocalAddr().String()
}

// speakingServer sends a text to its first client.
func speakingServer(t *testing.T, text string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		if c, err := l.Accept(); err == nil {
			defer c.Close()
			io.WriteString(c, text)
			io.Copy(io.Discard, c)
		}
	}()
	return l.Addr().String()
}

func TestProbesOfRealServers(t *testing.T) {
	names := func(code byte) Probe { // a good answer to another query comes first
		return DNS{Name: "example.net", Type: "A", Address: datagramServer(t, func(q []byte) [][]byte {
			return [][]byte{append([]byte{^q[0], q[1], 0x80, 0}, q[4:]...), append([]byte{q[0], q[1], 0x80, code}, q[4:]...)}
		})}
	}
	echo := func(p UDP) Probe {
		p.Send, p.Reply, p.Address = []byte{0xab, 0x12}, true, datagramServer(t, func(b []byte) [][]byte { return [][]byte{b} })
		return p
	}
	web := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.Host+r.TLS.ServerName) }))
	defer web.Close()
	const md5OfABC = "900150983CD24FB0D6963F7D28E17F72" // RFC 1321
	for name, row := range map[string]struct {
		probe Probe
		says  string
	}{
		"a greeting of two lines": {SMTP{Address: speakingServer(t, "220-a\r\n220 b\r\n250 ok\r\n")}, "<nil>"},
		"a busy mail server":      {SMTP{Address: speakingServer(t, "421 busy\r\n")}, "421"},
		"a refused HELO":          {SMTP{Address: speakingServer(t, "220 a\r\n550 no\r\n")}, "HELO"},
		"a name server":           {names(0), "<nil>"},
		"a failing name server":   {names(2), "ServerFailure"},
		"a wildcard":              {echo(UDP{Expect: "Ax12"}), "<nil>"},
		"another reply":           {echo(UDP{Expect: "ac"}), "begins with ab"},
		"a short reply":           {echo(UDP{Expect: "ab1200"}), "too short"},
		"a long reply":            {echo(UDP{MaxLength: 1}), "too long"},
		"host, name and digest":   {HTTP{URL: web.URL, Insecure: true, Host: "ab", ServerName: "c", MD5: md5OfABC}, "<nil>"},
		"a header":                {HTTP{URL: web.URL, Insecure: true, MatchHeaders: true, Body: regexp.MustCompile("(?s)^HTTP/1.1 200 OK.*text/plain.*127")}, "<nil>"},
		"another digest":          {HTTP{URL: web.URL, Insecure: true, MD5: md5OfABC}, "has MD5"},
		"a forbidden word":        {HTTP{URL: web.URL, Insecure: true, Host: "oops", NotBody: regexp.MustCompile("oops")}, "matches"},
	} {
		if got := fmt.Sprint(row.probe.Probe(t.Context())); !strings.Contains(got, row.says) {
			t.Errorf("%s: got %s, want %s", name, got, row.says)
		}
	}
}

func TestProbesConnectFromTheirSource(t *testing.T) {
	from := Source{Address: netip.MustParseAddr("127.0.0.9")}
	database, err := NewMySQL(MySQLOptions{DSN: "user@unix(/nowhere)/"})
	if err != nil {
		t.Fatal(err)
	}
	for name, probe := range map[string]func(string) Probe{
		"tcp":   func(at string) Probe { return TCPFrom{at, from} },
		"http":  func(at string) Probe { return HTTP{URL: "http://" + at, From: from} },
		"tls":   func(at string) Probe { return TLS{Address: at, From: from} },
		"mysql": func(at string) Probe { return database.At(at, from) },
	} {
		t.Run(name, func(t *testing.T) {
			l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			var asking sync.WaitGroup
			t.Cleanup(asking.Wait)
			asking.Go(func() { probe(l.Addr().String()).Probe(t.Context()) })
			l.SetDeadline(time.Now().Add(time.Minute))
			c, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			if !strings.HasPrefix(c.RemoteAddr().String(), "127.0.0.9:") {
				t.Errorf("it came from %v", c.RemoteAddr())
			}
		})
	}
}

func TestSilenceIsGoodUnlessAReplyIsRequired(t *testing.T) {
	address := datagramServer(t, func([]byte) [][]byte { return nil })
	ask := func(reply bool, limit time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		return UDP{Address: address, Reply: reply}.Probe(ctx)
	}
	for limit := 20 * time.Millisecond; ask(false, limit) != nil; limit *= 4 { // a slow machine may not even send in time
		if limit > 20*time.Second {
			t.Fatal("silence is bad")
		}
	}
	if ask(true, 20*time.Millisecond) == nil {
		t.Error("silence counts as a reply")
	}
}
