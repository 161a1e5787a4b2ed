// Package webhook is a [fence.Device] for a power strip, a hypervisor or a cloud with an HTTP API.
// One request switches the power off or on, and another reads it. Both are filled in from
// templates; see [Options].
//
// A 2xx answer means only that the command was accepted. The status request proves that the power
// is off, by an expression that [ParseExpression] defines. If the expression can't be applied to an
// answer, the power state is unknown.
//
// Each request uses a new connection and no proxy, and follows no redirect to another place. Names
// and errors never contain the headers, or the URL's user and query values.
package webhook

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/network/web"
	"github.com/solevip/solevip/internal/network/webtemplate"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/mask"
)

const (
	// bodyLimit is how much of an answer is read, in bytes. A status that is cut off there isn't
	// JSON any more, hence unknown.
	bodyLimit = 1 << 20
	// errorLimit is how much of a refusal an error shows, in bytes.
	errorLimit     = 512
	defaultTimeout = 5 * time.Second
	defaultConnect = 3 * time.Second
)

// Options name the requests. In a body, and in a URL's path and query, {action} (off, on or
// status), {target} and {epoch} are filled in, escaped. {action:0|1} is 0 for off and 1 for on.
type Options struct {
	URL     string
	Method  string      // of the off request; POST unless given
	Headers http.Header // of both requests
	CA      []byte      // PEM of the authorities to trust; the system's unless given
	Status  *Status     // how to read the power
	// TrustAck lets a device without Status pass: its 2xx then counts as off.
	TrustAck bool
	Timeout  time.Duration // of one request; 5 s unless given
	Connect  time.Duration // within it, until the server accepts a connection; 3 s unless given

	Body        string // of the off request; its content type is derived unless Headers has one
	Fingerprint string // SHA-256 of the server's certificate, in hexadecimal; instead of CA
	ServerName  string // the name in the certificate, where it isn't the URL's host
}

// Status is the request that reads the power.
type Status struct {
	URL    string
	Method string // GET unless given
	Off    string // what the answer says when power is off; see [ParseExpression]
	Body   string
	On     string // like Off, for on; if it is given, every other answer is an error
}

// Device is one outlet or machine.
type Device struct {
	name    string
	off     request
	status  *request
	isOff   Expression
	isOn    *Expression
	headers http.Header
	trust   *tls.Config
	timeout time.Duration
	connect time.Duration
	// secrets are the parts of URLs, bodies and headers that no error may show, in case the
	// server repeats them.
	secrets    []string
	unexpected atomic.Value // a string; see [Device.Unexpected]
}

// request is a request that needs its target.
type request struct {
	method string
	url    template
	body   string
}

// New checks the options. It sends nothing.
func New(o Options) (*Device, error) {
	d := &Device{headers: o.Headers.Clone(), timeout: o.Timeout, connect: o.Connect}
	var err error
	if d.off, err = newRequest("off", cmp.Or(o.Method, http.MethodPost), o.URL, o.Body); err != nil {
		return nil, fmt.Errorf("webhook fence device: %w", err)
	}
	d.name = "webhook " + d.off.url.String()
	if err := d.configure(o); err != nil {
		return nil, fmt.Errorf("%s: %w", d.name, err)
	}
	return d, nil
}

func (d *Device) configure(o Options) error {
	switch {
	case o.Status == nil && !o.TrustAck:
		return errors.New("the power state can't be read: set status, or set trust_ack: true to accept the webhook's response as confirmation")
	case o.Status != nil && o.TrustAck:
		return errors.New("status and trust_ack exclude each other: with a status, only that confirms a power-off")
	case o.Timeout < 0 || o.Connect < 0:
		return problem.Mistake(fmt.Sprintf("timeout %v, connect %v", o.Timeout, o.Connect), "give positive durations")
	}
	d.timeout, d.connect = cmp.Or(d.timeout, defaultTimeout), cmp.Or(d.connect, defaultConnect)
	if o.Status != nil {
		status, err := newRequest("status", cmp.Or(o.Status.Method, http.MethodGet), o.Status.URL, o.Status.Body)
		if err != nil {
			return fmt.Errorf("status %w", err)
		}
		d.status = &status
		if d.isOff, err = ParseExpression(o.Status.Off); err != nil {
			return fmt.Errorf("status off: %w", err)
		}
		if o.Status.On != "" {
			on, err := ParseExpression(o.Status.On)
			if err != nil {
				return fmt.Errorf("status on: %w", err)
			}
			d.isOn = &on
		}
	}
	d.collectSecrets()
	var err error
	d.trust, err = web.Trust{CA: o.CA, Fingerprint: o.Fingerprint, ServerName: o.ServerName}.Config()
	return err
}

func (d *Device) collectSecrets() {
	d.secrets = append(web.Hidden(d.headers), d.off.hidden()...)
	if d.status != nil {
		d.secrets = append(d.secrets, d.status.hidden()...)
	}
}

func (r request) hidden() []string { return append(r.url.hidden(), webtemplate.Secrets(r.body)...) }

func newRequest(action, method, url, body string) (request, error) {
	if strings.Trim(method, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") != "" {
		return request{}, fmt.Errorf("method %q isn't in capital letters, like POST", method)
	}
	t, err := parseTemplate(url, action)
	if err != nil {
		return request{}, fmt.Errorf("url: %w", err)
	}
	if err := webtemplate.CheckBody(body, action); err != nil {
		return request{}, fmt.Errorf("body: %w", err)
	}
	return request{method, t, body}, nil
}

// client is for one request: a reading is worth more when nothing is left of the one before.
func (d *Device) client(allowed func() error) *http.Client {
	return web.Client(d.trust, d.connect, allowed)
}

// Name is "webhook" and the URL without what it hides.
func (d *Device) Name() string { return d.name }

// TrustsAck reports whether the acknowledgement counts as off.
func (d *Device) TrustsAck() bool { return d.status == nil }

// Off sends the off request.
func (d *Device) Off(ctx context.Context, s fence.Shot) error {
	_, err := d.send(ctx, d.off, "off", s, s.Allowed)
	return err
}

// CanStart refuses a request that would cut the power whatever it is for.
func (d *Device) CanStart() error {
	if !webtemplate.HasAction(d.off.url.raw + d.off.body) {
		return fmt.Errorf("%s: %w: its url and body have no {action}", d.name, fence.ErrNoOn)
	}
	return nil
}

// On sends the same request with another action.
func (d *Device) On(ctx context.Context, s fence.Shot) error {
	if err := d.CanStart(); err != nil {
		return err
	}
	_, err := d.send(ctx, d.off, "on", s, s.Allowed)
	return err
}

// Status sends the status request and applies the expression to the answer.
func (d *Device) Status(ctx context.Context, s fence.Shot) (fence.PowerState, error) {
	if d.status == nil {
		return fence.PowerUnknown, fence.ErrNoStatus
	}
	body, err := d.send(ctx, *d.status, "status", s, web.Always)
	if err != nil {
		return fence.PowerUnknown, err
	}
	if len(body) > bodyLimit {
		return fence.PowerUnknown, problem.Mark(problem.FenceUnclear, fmt.Errorf("status answer: more than %d bytes", bodyLimit))
	}
	power, unexpected, err := d.interpret(body)
	d.unexpected.Store(unexpected)
	return power, err
}

// send sends one request and returns the body of a 2xx answer.
func (d *Device) send(ctx context.Context, r request, action string, s fence.Shot, allowed func() error) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, d.timeout,
		fmt.Errorf("time limit of %v: %w", d.timeout, context.DeadlineExceeded))
	defer cancel()
	facts := webtemplate.Values{Action: action, Target: s.Target, Epoch: s.Epoch}
	content, contentType := webtemplate.Body(r.body, facts)
	req, err := http.NewRequestWithContext(ctx, r.method, webtemplate.URL(r.url.raw, facts), strings.NewReader(content))
	if err != nil {
		return nil, fmt.Errorf("%s %s: invalid request", r.method, r.url)
	}
	if content != "" {
		req.Header.Set("Content-Type", contentType)
	}
	for name, values := range d.headers {
		req.Header[name] = slices.Clone(values)
	}
	req.Host = d.headers.Get("Host")
	body, err := d.exchange(d.client(allowed), req)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", r.method, r.url, err)
	}
	return body, nil
}

func (d *Device) exchange(c *http.Client, req *http.Request) ([]byte, error) {
	resp, err := c.Do(req)
	if err != nil {
		return nil, unanswered(web.WithoutURL(err))
	}
	defer c.CloseIdleConnections()
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		code := problem.FenceRequestRefused
		if resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden {
			code = problem.FenceLoginRefused
		}
		return nil, problem.Mark(code, fmt.Errorf("answer %s: %q", mask.Secrets(resp.Status, d.secrets), web.Said(resp.Body, d.secrets, errorLimit)))
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, bodyLimit+1))
	if err != nil {
		return nil, problem.Mark(problem.FenceNoAnswer, fmt.Errorf("answer: %w", err))
	}
	return body, nil
}

// unanswered marks the error of a request that got no answer.
func unanswered(err error) error {
	code := problem.FenceNoAnswer
	switch why := web.Untrusted(err); {
	case fence.NotSent(err) != nil:
		return fence.NotSent(err)
	case why != nil:
		code, err = problem.FenceUntrusted, fmt.Errorf("the device's certificate isn't trusted: %w", why)
	case errors.Is(err, web.ErrOldTLS):
		code = problem.FenceNoCipher
	case errors.Is(err, web.ErrRedirect):
		code = problem.FenceRequestRefused
	}
	return problem.Mark(code, err)
}
