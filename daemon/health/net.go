package health

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"
)

// TCP connects, and that is all.
type TCP struct{ Address string }

func (p TCP) Probe(ctx context.Context) error {
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp", p.Address)
	if err != nil {
		return err
	}
	return c.Close()
}

// HTTP asks for a page. It follows no redirects: one that is wanted is a status.
type HTTP struct {
	URL    string
	Status []int          // allowed; none: 200 to 399
	Body   *regexp.Regexp // must be found in the first [bodyLimit] bytes; nil: anything
	Roots  *x509.CertPool // trusted besides none; nil: the system's

	NotBody      *regexp.Regexp // must not be found there
	MatchHeaders bool           // both patterns also see the status line and the headers
	MD5          string         // of the whole body, in hex
	Host         string         // the Host header; empty: the URL's
	ServerName   string         // of the certificate; empty: the URL's host
	Insecure     bool           // any certificate is accepted
	From         Source
}

const bodyLimit = 1 << 20

func (p HTTP) Probe(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.URL, nil)
	if err != nil {
		return errors.New("the URL is invalid")
	}
	req.Header.Set("User-Agent", "solevip")
	req.Host = p.Host
	// A connection of its own each time: one that is kept proves that the old process lives, not that a new client is served.
	t := &http.Transport{
		DisableKeepAlives: true, DialContext: p.From.dialer("tcp").DialContext,
		TLSClientConfig: &tls.Config{RootCAs: p.Roots, ServerName: p.ServerName, InsecureSkipVerify: p.Insecure},
	}
	defer t.CloseIdleConnections()
	c := http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	res, err := c.Do(req)
	if err != nil {
		return withoutURL(err)
	}
	defer res.Body.Close()
	if !p.allows(res.StatusCode) {
		if err := patroniRefusal(res); err != nil {
			return err
		}
		return fmt.Errorf("HTTP status %d %s", res.StatusCode, http.StatusText(res.StatusCode)) // the server's own words may repeat the URL
	}
	return p.checkBody(res)
}

func (p HTTP) allows(status int) bool {
	if len(p.Status) == 0 {
		return status >= 200 && status < 400
	}
	return slices.Contains(p.Status, status)
}

// withoutURL drops the URL, which the check's name stands for and which may hold a token.
func withoutURL(err error) error {
	if strings.Contains(err.Error(), "malformed HTTP ") { // it quotes the answer: an echo of the request, perhaps
		return errors.New("the response isn't HTTP; check the port")
	}
	type wrapped interface{ Unwrap() error }
	if u, ok := err.(wrapped); ok && u.Unwrap() != nil {
		return u.Unwrap()
	}
	return err
}

// TLS shakes hands: the certificate must be trusted, be for the name, and stay valid for a while.
type TLS struct {
	Address  string
	Name     string        // of the certificate; empty: the host of Address
	ValidFor time.Duration // at least
	Roots    *x509.CertPool
	Now      func() time.Time // nil: the machine's clock
	From     Source
}

func (p TLS) Probe(ctx context.Context) error {
	d := tls.Dialer{NetDialer: p.From.dialer("tcp"), Config: &tls.Config{ServerName: p.Name, RootCAs: p.Roots, Time: p.Now}}
	c, err := d.DialContext(ctx, "tcp", p.Address)
	if err != nil {
		return err
	}
	defer c.Close()
	now := time.Now
	if p.Now != nil {
		now = p.Now
	}
	for _, cert := range c.(*tls.Conn).ConnectionState().PeerCertificates {
		if left := cert.NotAfter.Sub(now()); left < p.ValidFor {
			return fmt.Errorf("the certificate of %s expires on %s", cert.Subject.CommonName, cert.NotAfter.UTC().Format(time.DateOnly))
		}
	}
	return nil
}
