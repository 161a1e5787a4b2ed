// Package mail tells of events by SMTP, with TLS and a password where the server wants them.
//
// It owns the session and what an answer means: a 5xx is final, anything else may pass. One target is one
// recipient, so that an address that is refused keeps nobody else from being told. What a mail says is
// [notify.Letter]'s. It knows no sendmail, and no MX records: the server is named.
package mail

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/mail"
	"net/textproto"
	"strconv"
	"strings"
	"time"

	gomail "github.com/wneessen/go-mail"

	"github.com/solevip/solevip/daemon/notify"
	"github.com/solevip/solevip/internal/network/web"
	"github.com/solevip/solevip/internal/text/mask"
)

// Encryption is how the connection is protected.
type Encryption string

// The ways, safest first.
const (
	StartTLS Encryption = "starttls" // demanded: without it nothing is sent
	Implicit Encryption = "implicit" // TLS from the first byte
	None     Encryption = "none"     // in the clear, and never with a password
)

// Options are what a mail target is made of.
type Options struct {
	Server             string // host:port
	Encryption         Encryption
	CA                 []byte // in PEM form; nil: the system's
	ServerName         string // in its certificate; "": the host
	From, To           string // addresses, with or without a name
	Username, Password string // "": no authentication
	HELO               string // "": this machine's name
	Timeout            time.Duration
}

// Mail is one recipient.
type Mail struct {
	o    Options
	host string
	port int
	tls  *tls.Config
}

// New checks the options. It connects to nobody.
func New(o Options) (*Mail, error) {
	host, port, err := net.SplitHostPort(o.Server)
	if err != nil {
		return nil, fmt.Errorf("mail server %q: write host:port", o.Server)
	}
	m := &Mail{o: o, host: host}
	if m.port, err = strconv.Atoi(port); err != nil || m.port < 1 || m.port > 65535 {
		return nil, fmt.Errorf("mail server %q: the port is not a number from 1 to 65535", o.Server)
	}
	for _, a := range []string{o.From, o.To} {
		if _, err := mail.ParseAddress(a); err != nil {
			return nil, fmt.Errorf("mail address %q: %w", a, err)
		}
	}
	if o.Encryption == None && o.Username != "" {
		return nil, errors.New("mail: a password is not sent without TLS")
	}
	if o.ServerName == "" {
		o.ServerName = host
	}
	m.tls = &tls.Config{MinVersion: tls.VersionTLS12, ServerName: o.ServerName}
	m.tls.RootCAs, err = web.Authorities(o.CA)
	return m, err
}

// Name is the recipient and the server.
func (m *Mail) Name() string { return fmt.Sprintf("mail to %s by %s", m.o.To, m.o.Server) }

// Deliver sends one mail about all events.
func (m *Mail) Deliver(ctx context.Context, events []notify.Event, missed int) error {
	msg, err := m.message(events, missed)
	if err != nil {
		return fmt.Errorf("%w: mail: %w", notify.ErrRefused, err)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, m.o.Timeout, fmt.Errorf("time limit of %v: %w", m.o.Timeout, context.DeadlineExceeded))
	defer cancel()
	connected, err := m.send(ctx, msg)
	if deadline, _ := ctx.Deadline(); !time.Now().Before(deadline) {
		<-ctx.Done() // the connection may notice the time limit first
	}
	switch {
	case err == nil || msg.IsDelivered():
		return nil
	case ctx.Err() != nil:
		err = fmt.Errorf("mail: %w (%s)", context.Cause(ctx), m.said(err))
	case final(err):
		return fmt.Errorf("%w: mail: %s", notify.ErrRefused, m.said(err))
	default:
		err = fmt.Errorf("mail: %s", m.said(err))
	}
	if !connected {
		return web.Unreachable{Err: err, Address: m.o.Server}
	}
	return err
}

// said is an error without the login, which some servers repeat, and without the message's ID, so that the same trouble reads the same for
// each.
func (m *Mail) said(err error) string {
	text, _, _ := strings.Cut(err.Error(), ", affected message ID")
	return mask.Secrets(text, []string{m.o.Password, "\x00" + m.o.Username + "\x00" + m.o.Password}) // the latter is what AUTH PLAIN wraps up
}

// final reports whether the server said no for good (RFC 5321 section 4.2.1).
func final(err error) bool {
	code := 0
	if said, ok := errors.AsType[*gomail.SendError](err); ok {
		code = said.ErrorCode()
	}
	if said, ok := errors.AsType[*textproto.Error](err); ok {
		code = said.Code
	}
	return code/100 == 5
}

func (m *Mail) message(events []notify.Event, missed int) (*gomail.Msg, error) {
	subject, body := notify.Letter(events, missed)
	last := events[len(events)-1]
	msg := gomail.NewMsg()
	if err := errors.Join(msg.From(m.o.From), msg.To(m.o.To)); err != nil {
		return nil, err
	}
	msg.Subject(subject)
	msg.SetDateWithValue(last.At)
	msg.SetMessageIDWithValue(m.messageID(last.Key))
	msg.SetGenHeader("Auto-Submitted", "auto-generated") // RFC 3834: nobody answers that he is on holiday
	if last.Grave() {
		msg.SetImportance(gomail.ImportanceHigh)
	}
	msg.SetBodyString(gomail.TypeTextPlain, body)
	return msg, nil
}

// messageID is the same each time that a mail is sent again, so that a server which had it knows.
func (m *Mail) messageID(key string) string {
	safe := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' || r == '_' {
			return r
		}
		return '.'
	}, key)
	from, _ := mail.ParseAddress(m.o.From) // checked by New
	_, domain, _ := strings.Cut(from.Address, "@")
	return fmt.Sprintf("solevip.%s@%s", strings.Trim(strings.ReplaceAll(safe, "..", "."), "."), domain)
}

// send opens a session for one message. The connection is closed whatever happens, and when ctx ends.
func (m *Mail) send(ctx context.Context, msg *gomail.Msg) (connected bool, _ error) {
	var conn net.Conn
	defer func() {
		if conn != nil {
			conn.Close()
		}
	}()
	dial := func(dialling context.Context, network, address string) (net.Conn, error) {
		var err error
		if conn, err = (&net.Dialer{}).DialContext(dialling, network, address); err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		if m.o.Encryption != Implicit {
			return conn, nil
		}
		secure := tls.Client(conn, m.tls)
		return secure, secure.HandshakeContext(dialling)
	}
	client, err := gomail.NewClient(m.host, m.options(dial)...)
	if err != nil {
		return false, fmt.Errorf("%w: %w", notify.ErrRefused, err)
	}
	session, err := client.DialToSMTPClientWithContext(ctx)
	if err != nil {
		return conn != nil, err
	}
	defer client.CloseWithSMTPClient(session) // says QUIT; the mail is sent or not by then
	return true, client.SendWithSMTPClient(session, msg)
}

func (m *Mail) options(dial gomail.DialContextFunc) []gomail.Option {
	out := []gomail.Option{
		gomail.WithPort(m.port), gomail.WithTimeout(m.o.Timeout), gomail.WithDialContextFunc(dial), gomail.WithTLSConfig(m.tls),
		gomail.WithTLSPolicy(gomail.NoTLS), gomail.WithoutNoop(),
	}
	if m.o.Encryption == StartTLS {
		out = append(out, gomail.WithTLSPolicy(gomail.TLSMandatory))
	}
	if m.o.HELO != "" {
		out = append(out, gomail.WithHELO(m.o.HELO))
	}
	if m.o.Username != "" {
		out = append(out, gomail.WithUsername(m.o.Username), gomail.WithPassword(m.o.Password), gomail.WithOpportunisticSMTPAuth(
			gomail.SMTPAuthSCRAMSHA256, gomail.SMTPAuthSCRAMSHA1, gomail.SMTPAuthPlain, gomail.SMTPAuthLogin, gomail.SMTPAuthCramMD5,
		))
	}
	return out
}
