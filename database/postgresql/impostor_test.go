package postgresql

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/test/kit/tier"
)

// impostor is a mock of a primary. It doesn't know the password, and lets everybody in.
type impostor struct {
	address netip.AddrPort
	tls     *tls.Config // nil if it offers no TLS
	login   loginScript

	mu     sync.Mutex
	visits int      // connections that have ended
	gains  []string // passwords and queries that clients have sent
}

// loginScript continues a connection after the startup message, and returns what it has gained.
type loginScript func(c net.Conn, b *pgproto3.Backend, startup *pgproto3.StartupMessage) (gain string)

// asksFor sends some requests, and takes any answer.
func asksFor(requests ...pgproto3.BackendMessage) loginScript {
	return func(_ net.Conn, b *pgproto3.Backend, _ *pgproto3.StartupMessage) string {
		for _, request := range requests {
			b.Send(request)
			if _, is := request.(*pgproto3.AuthenticationOk); is {
				continue
			}
			if _, is := request.(*pgproto3.AuthenticationSASL); is {
				b.SetAuthType(pgproto3.AuthTypeSASL)
			}
			b.Flush()
			switch answer, _ := b.Receive(); answer.(type) {
			case *pgproto3.PasswordMessage:
				return "a password"
			case nil, *pgproto3.Terminate:
				return ""
			}
		}
		b.Send(&pgproto3.ParameterStatus{Name: "standard_conforming_strings", Value: "on"})
		b.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		b.Flush()
		if query, _ := b.Receive(); query != nil && fmt.Sprintf("%T", query) != "*pgproto3.Terminate" {
			return "a query"
		}
		return ""
	}
}

// relaysTo passes a login on to the real primary. With hidesBinding it removes that offer.
func relaysTo(primary netip.AddrPort, hidesBinding bool) loginScript {
	return func(c net.Conn, b *pgproto3.Backend, startup *pgproto3.StartupMessage) string {
		plain, err := net.Dial("tcp", primary.String())
		if err != nil {
			return err.Error()
		}
		defer plain.Close()
		request, _ := new(pgproto3.SSLRequest).Encode(nil)
		plain.Write(request)
		plain.Read(make([]byte, 1))
		server := tls.Client(plain, &tls.Config{InsecureSkipVerify: true})
		request, _ = startup.Encode(nil)
		server.Write(request)
		go func() { io.Copy(server, c); plain.Close() }()
		for answers := pgproto3.NewFrontend(server, server); ; b.Flush() {
			switch m, _ := answers.Receive(); m := m.(type) {
			case nil:
				return ""
			case *pgproto3.AuthenticationOk:
				return "a session at the primary"
			case *pgproto3.AuthenticationSASL:
				if hidesBinding {
					m.AuthMechanisms = []string{"SCRAM-SHA-256"}
				}
				b.Send(m)
			default:
				b.Send(m)
			}
		}
	}
}

func newImpostor(t *testing.T, config *tls.Config, login loginScript) *impostor {
	on, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	m := &impostor{address: on.Addr().(*net.TCPAddr).AddrPort(), tls: config, login: login}
	var serving sync.WaitGroup
	t.Cleanup(func() { on.Close(); serving.Wait() })
	serving.Go(func() {
		for c, err := on.Accept(); err == nil; c, err = on.Accept() {
			gain := m.serve(c)
			c.Close()
			m.mu.Lock()
			if m.visits++; gain != "" {
				m.gains = append(m.gains, gain)
			}
			m.mu.Unlock()
		}
	})
	return m
}

func (m *impostor) serve(c net.Conn) (gain string) {
	for {
		b := pgproto3.NewBackend(c, c)
		switch first, _ := b.ReceiveStartupMessage(); first := first.(type) {
		case nil:
			return ""
		case *pgproto3.StartupMessage:
			return m.login(c, b, first)
		case *pgproto3.SSLRequest:
			if m.tls != nil {
				c.Write([]byte("S"))
				c = tls.Server(c, m.tls)
				continue
			}
		}
		c.Write([]byte("N"))
	}
}

func (m *impostor) results() (visits int, gains []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.visits, m.gains
}

// visit has the daemon and the WAL receiver connect to an impostor, and returns what that has gained.
func (n *node) visit(m *impostor, source string) []string {
	n.t.Helper()
	password, err := n.conns.password(n.ctx())
	must(n.t, err)
	if there, err := n.conns.login(n.ctx(), password, dbstate.Peer{Node: "a", Address: m.address}); err == nil {
		there.Drop()
		return []string{"the daemon's login"}
	}
	before, _ := m.results()
	source += fmt.Sprintf(" port=%d", m.address.Port())
	n.do("ALTER SYSTEM SET primary_conninfo = "+pgsql.Quote(source), "SELECT pg_reload_conf()")
	// The daemon's last two connections may not have been counted yet.
	n.await("the WAL receiver connects", func() bool { visits, _ := m.results(); return visits > before+2 })
	_, gains := m.results()
	return gains
}

func TestAnImpostorGetsNothing(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for name, algorithm := range map[string]string{"channel binding": "rsa:2048", "a pinned certificate": "ed25519"} {
		t.Run(name, func(t *testing.T) {
			a, b := newMembers(t, func(a *node) { a.issue("server", "", "-newkey", algorithm) })
			must(t, b.Follow(b.ctx(), a.peer, true))
			b.do("ALTER SYSTEM SET wal_retrieve_retry_interval = '20ms'")
			source := b.get("current_setting('primary_conninfo')")
			ok, plus := &pgproto3.AuthenticationOk{}, []string{"SCRAM-SHA-256-PLUS", "SCRAM-SHA-256"}
			logins := map[string]loginScript{
				"asks for the password":  asksFor(&pgproto3.AuthenticationCleartextPassword{}, ok),
				"asks for its MD5 hash":  asksFor(&pgproto3.AuthenticationMD5Password{}, ok),
				"asks for nothing":       asksFor(ok),
				"skips the login":        asksFor(),
				"breaks SCRAM off":       asksFor(&pgproto3.AuthenticationSASL{AuthMechanisms: plus}, ok),
				"relays the login":       relaysTo(a.peer.Address, false),
				"relays without binding": relaysTo(a.peer.Address, true),
			}
			for _, offers := range []string{"", "rsa:2048", "ed25519"} {
				var config *tls.Config
				if offers != "" {
					b.issue("mock", "", "-newkey", offers)
					pair, err := tls.LoadX509KeyPair(b.pg.data().Path("mock.crt"), b.pg.data().Path("mock.key"))
					must(t, err)
					config = &tls.Config{Certificates: []tls.Certificate{pair}}
				}
				for does, login := range logins {
					m := newImpostor(t, config, login)
					b.join(a, m.address)
					if gains := b.visit(m, source); len(gains) > 0 {
						t.Errorf("an impostor with the certificate %q that %s gets %s", offers, does, gains[0])
					}
				}
			}
			// The mocks work: they succeed with a WAL receiver on libpq's defaults.
			unprotected, _, _ := strings.Cut(source, " sslmode=")
			for _, does := range []string{"asks for the password", "asks for nothing", "relays without binding"} {
				if gains := b.visit(newImpostor(t, nil, logins[does]), unprotected); len(gains) == 0 {
					t.Errorf("an impostor that %s gets nothing from an unprotected standby", does)
				}
			}
		})
	}
}
