// Package webhook tells of events by HTTP: a POST with one event as JSON.
//
// It owns the request and what an answer means: 2xx is delivered, 408, 429 and 5xx may pass, everything else is a
// refusal. The header Idempotency-Key is the event's key, the same each time that it is sent again, so that a
// receiver can tell a repetition. Waiting and repeating are the lane's.
package webhook

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/daemon/notify"
	"github.com/solevip/solevip/internal/network/web"
	"github.com/solevip/solevip/internal/text/mask"
)

// Options are what a webhook is made of.
type Options struct {
	URL     string
	Headers http.Header // may hold secrets
	CA      []byte      // in PEM form; nil: the system's
	Agent   string      // what the request says that it comes from
	Timeout time.Duration
}

// Webhook is one address that is told.
type Webhook struct {
	o       Options
	name    string
	tls     *tls.Config
	secrets []string // that no error may show, in case the server repeats them
}

// New checks the options. It connects to nobody.
func New(o Options) (*Webhook, error) {
	u, err := url.Parse(o.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, errors.New("webhook: the address is not a URL with http or https") // not repeated: it may hold a token
	}
	w := &Webhook{o: o, name: "webhook " + u.Scheme + "://" + u.Host, tls: &tls.Config{MinVersion: tls.VersionTLS12}}
	w.secrets = append(web.Hidden(o.Headers), web.HiddenIn(u)...)
	w.tls.RootCAs, err = web.Authorities(o.CA)
	return w, err
}

// Name is the server alone: a path is a secret with many services.
func (w *Webhook) Name() string { return w.name }

// Deliver posts the events, one after the other.
func (w *Webhook) Deliver(ctx context.Context, events []notify.Event, missed int) error {
	for _, e := range events {
		if err := w.post(ctx, e, missed); err != nil {
			return err
		}
	}
	return nil
}

func (w *Webhook) post(ctx context.Context, e notify.Event, missed int) error {
	ctx, cancel := context.WithTimeoutCause(ctx, w.o.Timeout, fmt.Errorf("time limit of %v: %w", w.o.Timeout, context.DeadlineExceeded))
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.o.URL, bytes.NewReader(e.JSON()))
	if err != nil {
		return fmt.Errorf("%w: webhook: can't make a request of the address", notify.ErrRefused)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", w.o.Agent)
	for name, values := range w.o.Headers {
		req.Header[name] = slices.Clone(values)
	}
	req.Header.Set("Idempotency-Key", e.Key)
	if missed > 0 {
		req.Header.Set("Solevip-Missed", strconv.Itoa(missed))
	}
	if host := w.o.Headers.Get("Host"); host != "" {
		req.Host = host
	}
	client := web.Client(w.tls, w.o.Timeout, web.Always)
	defer client.CloseIdleConnections()
	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	resp, err := client.Do(req.WithContext(httptrace.WithClientTrace(ctx, trace)))
	switch {
	case err == nil:
		defer resp.Body.Close()
		return w.judge(resp, web.Said(resp.Body, w.secrets, errorLimit))
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case errors.Is(err, web.ErrRedirect):
		return fmt.Errorf("%w: %s: %w", notify.ErrRefused, w.name, web.WithoutURL(err))
	default:
		err = web.WithoutURL(err)
	}
	if !connected.Load() {
		err = web.UnreachableAt(req.URL, w.tls, err)
	}
	return fmt.Errorf("%s: %w", w.name, err)
}

// errorLimit bounds what of an answer ends up in the log, in bytes.
const errorLimit = 200

// judge is what an answer means.
func (w *Webhook) judge(resp *http.Response, said string) error {
	code := resp.StatusCode
	if code/100 == 2 {
		return nil
	}
	err := fmt.Errorf("%s: answer %s: %q", w.name, mask.Secrets(resp.Status, w.secrets), said)
	if code/100 != 5 && code != http.StatusRequestTimeout && code != http.StatusTooManyRequests {
		return fmt.Errorf("%w: %w", notify.ErrRefused, err)
	}
	if s, bad := strconv.Atoi(resp.Header.Get("Retry-After")); bad == nil && s > 0 {
		return notify.Later{After: time.Duration(min(s, 86400)) * time.Second, Err: err}
	}
	return err
}
