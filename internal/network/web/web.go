// Package web is how fence devices and notifications speak HTTP: a client for one errand, on a fresh connection,
// never through a proxy, with no redirect to another place.
//
// It owns the connection: whom to trust, and asking once more, when connected, whether the
// request may still be sent. What is requested, and what an answer means, is the caller's.
package web

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/internal/text/mask"
	"github.com/solevip/solevip/internal/text/printable"
)

const maxRedirects = 3

// ErrRedirect is a redirect that wasn't followed.
var ErrRedirect = errors.New("not followed")

// Client is for one errand; its connections end with CloseIdleConnections at the latest. Who doesn't
// accept a connection within connect isn't waited for any longer. Even so, connecting may take long: once
// connected, allowed is asked before anything is sent.
func Client(trust *tls.Config, connect time.Duration, allowed func() error) *http.Client {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := (&net.Dialer{Timeout: connect}).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		if err := allowed(); err != nil {
			conn.Close()
			return nil, err
		}
		return conn, nil
	}
	return &http.Client{
		CheckRedirect: checkRedirect,
		Transport:     discreet{&http.Transport{DialContext: dial, TLSClientConfig: trust}},
	}
}

// Always allows a request: reading does no harm.
func Always() error { return nil }

// checkRedirect follows a redirect within the same scheme and host that keeps the method: an off
// that turns into reading a page would look accepted.
func checkRedirect(req *http.Request, via []*http.Request) error {
	first := via[0]
	switch {
	case req.URL.Scheme != first.URL.Scheme || place(req.URL) != place(first.URL):
		return fmt.Errorf("redirect to another place, %s://%s: %w", req.URL.Scheme, req.URL.Host, ErrRedirect)
	case req.Method != first.Method:
		return fmt.Errorf("redirect that turns %s into %s: %w", first.Method, req.Method, ErrRedirect)
	case len(via) > maxRedirects:
		return fmt.Errorf("more than %d redirects: %w", maxRedirects, ErrRedirect)
	}
	return nil
}

// place is a URL's host and port, written one way.
func place(u *url.URL) string {
	port := u.Port()
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
	}
	return net.JoinHostPort(strings.ToLower(u.Hostname()), port)
}

// shortestWord is the shortest part of a header's value that is taken for a secret of its own.
const shortestWord = 8

// Hidden is what of headers no error may show: the values, the words in them, for a server repeats the token without the "Bearer", and what
// Basic wraps up.
func Hidden(h http.Header) []string {
	var all []string
	for _, values := range h {
		for _, v := range values {
			if scheme, wrapped, _ := strings.Cut(v, " "); strings.EqualFold(scheme, "Basic") {
				if login, err := base64.StdEncoding.DecodeString(strings.TrimSpace(wrapped)); err == nil {
					_, password, _ := strings.Cut(string(login), ":")
					all = append(all, string(login), password)
					continue
				}
			}
			all = append(all, v)
			words := strings.FieldsFunc(v, func(r rune) bool { return strings.ContainsRune(" \t,;=\"", r) })
			all = append(all, slices.DeleteFunc(words, func(w string) bool { return len(w) < shortestWord })...)
		}
	}
	return all
}

// HiddenIn is what of a URL no error may show, where all but its host may be a secret: the path and the query, as a whole and in parts.
func HiddenIn(u *url.URL) []string {
	password, _ := u.User.Password()
	parts := strings.Split(u.Path, "/")
	for _, values := range u.Query() {
		parts = append(parts, values...)
	}
	return append(slices.DeleteFunc(parts, ordinary), password, u.Path, u.RawQuery)
}

// ordinary reports whether a part of a URL is more likely a word than a token.
func ordinary(part string) bool {
	letters := strings.Trim(part, "abcdefghijklmnopqrstuvwxyz-_") == ""
	return len(part) < shortestWord || letters && len(part) < 2*shortestWord
}

// saidLimit is how much of a refusal is read, in bytes: more than is shown, so that no secret is cut in two before it
// is found.
const saidLimit = 16 << 10

// Said is the beginning of what a server says, on one line and without secrets.
func Said(body io.Reader, secrets []string, limit int) string {
	text := strings.Join(strings.Fields(masked(body, secrets)), " ")
	return printable.Truncate(strings.ToValidUTF8(text, ""), limit, "")
}

// masked is what a server says without secrets, as far as it is read. Its last word then goes, too, as it may be a part of one.
func masked(body io.Reader, secrets []string) string {
	said, _ := io.ReadAll(io.LimitReader(body, saidLimit)) // what can be read
	text := mask.Secrets(string(said), secrets)
	if len(said) == saidLimit {
		text = text[:strings.LastIndexAny(text, " \t\r\n")+1]
	}
	return text
}

// discreet hides what a request authenticated itself with from those who read why it was refused, whatever they do about secrets themselves.
type discreet struct{ *http.Transport }

func (d discreet) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := d.Transport.RoundTrip(req)
	if err == nil && resp.StatusCode/100 == 2 {
		return resp, nil
	}
	secrets := Hidden(http.Header{"": slices.Concat(req.Header["Authorization"], req.Header["Cookie"])})
	if err != nil { // it quotes the first line of what isn't HTTP: an echo of the request, perhaps
		if text := mask.Secrets(err.Error(), append(secrets, HiddenIn(req.URL)...)); text != err.Error() {
			err = quiet{text, err}
		}
		return nil, err
	}
	resp.Status = mask.Secrets(resp.Status, secrets)
	resp.Body = &refusal{ReadCloser: resp.Body, secrets: secrets}
	return resp, nil
}

// quiet is an error that says less than its cause.
type quiet struct {
	text  string
	cause error
}

func (q quiet) Error() string { return q.text }
func (q quiet) Unwrap() error { return q.cause }

// refusal is the body of an answer that isn't success.
type refusal struct {
	io.ReadCloser
	secrets []string
	text    io.Reader
}

func (r *refusal) Read(p []byte) (int, error) {
	if r.text == nil {
		r.text = strings.NewReader(masked(r.ReadCloser, r.secrets))
	}
	return r.text.Read(p)
}

// Authorities are those to trust; nil, the system's, when none are given.
func Authorities(pem []byte) (*x509.CertPool, error) {
	if len(pem) == 0 {
		return nil, nil
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, errors.New("ca: no certificate in PEM form")
	}
	return roots, nil
}

// ErrOldTLS is a server that answers, and has no TLS to offer that is safe.
var ErrOldTLS = errors.New("the server's TLS is too old")

// WithoutURL is what a client's request failed of, without the URL and what it hides.
func WithoutURL(err error) error {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err
	}
	// The alerts have no type of their own outside of crypto/tls.
	switch text := err.Error(); {
	case strings.Contains(text, "tls: ") && strings.Contains(text, "protocol version"):
		return fmt.Errorf("%w: the server supports nothing newer than TLS 1.1; update its firmware (%w)", ErrOldTLS, err)
	case strings.HasSuffix(text, "tls: handshake failure"):
		return fmt.Errorf("%w: the server probably offers only RSA key exchange; update its firmware, or see docs/configuration.md (%w)", ErrOldTLS, err)
	}
	return err
}

// Unreachable is a failure to connect to a server.
type Unreachable struct {
	Err     error
	Address string      // host:port
	TLS     *tls.Config // nil if the connection began without TLS
}

// UnreachableAt describes a failure to connect to the server of a URL.
func UnreachableAt(u *url.URL, trust *tls.Config, err error) Unreachable {
	if u.Scheme != "https" {
		trust = nil
	}
	return Unreachable{err, place(u), trust}
}

func (u Unreachable) Error() string { return u.Err.Error() }
func (u Unreachable) Unwrap() error { return u.Err }

// Probe connects again, and sends no request.
func (u Unreachable) Probe(ctx context.Context) error {
	dial := (&net.Dialer{}).DialContext
	if u.TLS != nil {
		dial = (&tls.Dialer{Config: u.TLS}).DialContext
	}
	conn, err := dial(ctx, "tcp", u.Address)
	if err == nil {
		conn.Close()
	}
	return err
}
