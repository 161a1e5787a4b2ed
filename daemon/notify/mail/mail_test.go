package mail

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/daemon/notify"
	"github.com/solevip/solevip/internal/network/web"
	"github.com/solevip/solevip/test/kit/smtpd"
	"github.com/solevip/solevip/test/kit/tier"
)

var event = notify.Event{
	Key: "orders/mysql/8/db2.x.1", Kind: notify.RoleChanged, At: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC), Cluster: "orders", Node: "db2",
	Group: "mysql", Epoch: 8, Role: notify.Holder, Holder: "db2", Previous: "db1", Text: "db2 hält mysql (epoch 8)",
}

func options(s *smtpd.Server, e Encryption) Options {
	o := Options{Server: s.Addr, Encryption: e, From: "solevip@db2.example.net", To: "Ops <ops@example.net>", HELO: "db2.example.net", Timeout: 2 * time.Minute}
	if e != None {
		o.CA, o.Username, o.Password = s.CA, smtpd.Username, smtpd.Password
	}
	return o
}

func deliver(t *testing.T, o Options) error {
	t.Helper()
	m, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	return m.Deliver(t.Context(), []notify.Event{event}, 2)
}

func TestMailArrives(t *testing.T) {
	for _, e := range []Encryption{StartTLS, Implicit, None} {
		t.Run(string(e), func(t *testing.T) {
			s := smtpd.Start(t, string(e))
			if err := deliver(t, options(s, e)); err != nil {
				t.Fatal(err)
			}
			got := s.Await(t, 1)[0]
			want := smtpd.Mail{From: "solevip@db2.example.net", HELO: "db2.example.net", TLS: e != None, To: []string{"ops@example.net"}}
			if e != None {
				want.User = smtpd.Username
			}
			if got.From != want.From || got.HELO != want.HELO || got.TLS != want.TLS || got.User != want.User || len(got.To) != 1 || got.To[0] != want.To[0] {
				t.Errorf("got %+v, want %+v", got, want)
			}
			for _, part := range []string{
				"Subject: =?UTF-8?q?[orders]_db2_h=C3=A4lt_mysql_(epoch_8)?=\n", "To: \"Ops\" <ops@example.net>\n", "Auto-Submitted: auto-generated\n",
				"Date: Sun, 01 Mar 2026 12:00:00 +0000\n", "Message-ID: <solevip.orders.mysql.8.db2.x.1@db2.example.net>\n",
				"\n2026-03-01 12:00:00.000  db2 h=C3=A4lt mysql (epoch 8)\n", "\n2 earlier events could not be sent.\n",
			} {
				if !strings.Contains(got.Data, part) {
					t.Errorf("the mail lacks %q:\n%s", part, got.Data)
				}
			}
		})
	}
}

func TestRefusals(t *testing.T) {
	s := smtpd.Start(t, "starttls")
	rows := []struct {
		name    string
		change  func(*Options)
		refused bool // for good
		says    string
	}{
		{"a recipient that doesn't exist", func(o *Options) { o.To = "refused@example.net" }, true, `550 "5.1.1 no such user here"`},
		{"a recipient that is greylisted", func(o *Options) { o.To = "later@example.net" }, false, `451 "4.7.1 greylisted`},
		{"a wrong password", func(o *Options) { o.Password = "wr0ng" }, true, "535"},
		{"no password where one is wanted", func(o *Options) { o.Username = "" }, true, "530"},
		{"a certificate that nobody knows", func(o *Options) { o.CA = nil }, false, "certificate"},
		{"a certificate of somebody else", func(o *Options) { o.ServerName = "mail.example.net" }, false, "certificate"},
		{"a server that hangs", func(o *Options) { o.To, o.Timeout = "slow@example.net", 300*time.Millisecond }, false, "time limit of 300ms"},
	}
	for _, row := range rows {
		t.Run(row.name, func(t *testing.T) {
			o := options(s, StartTLS)
			row.change(&o)
			began := time.Now()
			err := deliver(t, o)
			if err == nil || errors.Is(err, notify.ErrRefused) != row.refused || !strings.Contains(err.Error(), row.says) {
				t.Errorf("got %v, want %q in it, refused: %v", err, row.says, row.refused)
			}
			if err != nil && (strings.Contains(err.Error(), smtpd.Password) || strings.Contains(err.Error(), "wr0ng")) {
				t.Errorf("the error has the password: %v", err)
			}
			if err != nil && strings.Contains(err.Error(), "message ID") {
				t.Errorf("the error is another one for each mail, and would be logged each time: %v", err)
			}
			if took := time.Since(began); took > tier.Limit(9*time.Second) {
				t.Errorf("took %v", took)
			}
		})
	}
	if mails := s.Mails(); len(mails) != 0 {
		t.Errorf("it took %+v", mails)
	}
}

// The password must never travel in the clear, whatever the server offers.
func TestServerWithoutTLSGetsNothing(t *testing.T) {
	s := smtpd.Start(t, "none")
	o := options(s, StartTLS)
	if err := deliver(t, o); err == nil || !strings.Contains(err.Error(), "STARTTLS") {
		t.Errorf("got %v", err)
	}
	if _, err := New(Options{Server: s.Addr, Encryption: None, From: "a@b.example", To: "c@d.example", Username: "u"}); err == nil {
		t.Error("a password without TLS is accepted")
	}
	if mails := s.Mails(); len(mails) != 0 {
		t.Errorf("it took %+v", mails)
	}
}

func TestServerThatIsDownIsTriedAgain(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	o := Options{Server: l.Addr().String(), Encryption: StartTLS, From: "a@b.example", To: "c@d.example", Timeout: time.Minute}
	if err := deliver(t, o); err == nil || errors.Is(err, notify.ErrRefused) || !strings.Contains(err.Error(), "connection refused") {
		t.Errorf("got %v", err)
	}
	if u, is := errors.AsType[web.Unreachable](deliver(t, o)); !is || u.Address != o.Server {
		t.Errorf("the failure can't be probed: %+v", u)
	}
}

func TestEndOfTheDaemonEndsTheSession(t *testing.T) {
	s := smtpd.Start(t, "starttls")
	o := options(s, StartTLS)
	o.To = "slow@example.net"
	m, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	time.AfterFunc(200*time.Millisecond, func() { cancel(errors.New("the daemon ends")) })
	began := time.Now()
	if err := m.Deliver(ctx, []notify.Event{event}, 0); err == nil || !strings.Contains(err.Error(), "the daemon ends") || time.Since(began) > tier.Limit(5*time.Second) {
		t.Errorf("after %v: %v", time.Since(began), err)
	}
}

// lateContext has passed its deadline, and ends a moment later, as any context does on a busy machine.
type lateContext struct{ context.Context }

func (lateContext) Deadline() (time.Time, bool) { return time.Now().Add(-time.Second), true }

// The same trouble must read the same, whether the connection or the context notices it first.
func TestTimeLimitThatTheConnectionNoticesFirst(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	m, err := New(Options{Server: l.Addr().String(), Encryption: None, From: "a@b.example", To: "c@d.example", Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := m.Deliver(lateContext{ctx}, []notify.Event{event}, 0); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v", err)
	}
}

func TestOptionsThatMakeNoSense(t *testing.T) {
	fine := Options{Server: "mail.example.net:25", Encryption: None, From: "a@b.example", To: "c@d.example"}
	if _, err := New(fine); err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*Options){
		"no port":         func(o *Options) { o.Server = "mail.example.net" },
		"no number":       func(o *Options) { o.Server = "mail.example.net:smtp" },
		"no address":      func(o *Options) { o.From = "me" },
		"no recipient":    func(o *Options) { o.To = "" },
		"a second header": func(o *Options) { o.To = "c@d.example\r\nBcc: e@f.example" },
		"no CA in PEM":    func(o *Options) { o.CA = []byte("x") },
	} {
		o := fine
		change(&o)
		if _, err := New(o); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
