package transfer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// deadPeerTime is how long a peer that has lost its power keeps a request waiting. With Go's
	// defaults that takes minutes.
	deadPeerTime = 20 * time.Second
	// A pool keeps up to idleConnections for idleTime.
	idleConnections, idleTime = 16, 30 * time.Second
)

func newDialer() *net.Dialer {
	return &net.Dialer{
		Timeout:         10 * time.Second,
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 3 * time.Second, Count: 5},
	}
}

// newPools returns a transport for each peer that reuses its connections. It opens none yet.
func newPools(o Options) map[string]*http.Transport {
	if o.TLS == nil {
		return nil
	}
	dialer, pools := newDialer(), map[string]*http.Transport{}
	dialer.Control = limitRetransmissions
	for node := range o.Peers {
		pools[node] = &http.Transport{
			TLSClientConfig: o.TLS.ClientFor(node), TLSHandshakeTimeout: deadPeerTime, DialContext: dialer.DialContext,
			MaxIdleConnsPerHost: idleConnections, IdleConnTimeout: idleTime, DisableCompression: true,
		}
	}
	return pools
}

// limitRetransmissions ends a request to a peer that died while the connection was idle. The kernel
// sends no keep-alive probe while data are unacknowledged (RFC 5482).
func limitRetransmissions(_, _ string, c syscall.RawConn) error {
	var refused error
	err := c.Control(func(fd uintptr) {
		refused = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(deadPeerTime.Milliseconds()))
	})
	return cmp.Or(err, refused)
}

// send returns a node's answer if that is a success. What names the thing asked for, in errors.
func (s *Service) send(ctx context.Context, node, what, method, path string, body io.Reader) (*http.Response, error) {
	req, err := s.newRequest(ctx, node, method, path, body)
	if err != nil {
		return nil, err
	}
	once := &http.Transport{
		TLSClientConfig: s.o.TLS.ClientFor(node), DialContext: newDialer().DialContext, DisableKeepAlives: true,
	}
	return s.roundTrip(once, req, node, what)
}

// post is send over a connection that is kept. The request is repeated if the peer has closed that.
func (s *Service) post(ctx context.Context, node, what, path string, body []byte) (*http.Response, error) {
	req, err := s.newRequest(ctx, node, http.MethodPost, path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header["Idempotency-Key"] = nil // lets package http repeat it, and is not sent
	return s.roundTrip(s.pools[node], req, node, what)
}

func (s *Service) newRequest(ctx context.Context, node, method, path string, body io.Reader) (*http.Request, error) {
	at, known := s.o.Peers[node]
	if !known {
		return nil, fmt.Errorf("%q is not a peer of this node", node)
	}
	if s.o.TLS == nil {
		return nil, errors.New("a base backup contains all data, so it is only sent over TLS: configure cluster.tls")
	}
	return http.NewRequestWithContext(ctx, method, "https://"+at.String()+path, body)
}

func (s *Service) roundTrip(t *http.Transport, req *http.Request, node, what string) (*http.Response, error) {
	resp, err := (&http.Client{Transport: t}).Do(req)
	if wrapped, is := errors.AsType[*url.Error](err); is {
		err = wrapped.Err // the route means nothing to an operator
	}
	if err != nil {
		return nil, fmt.Errorf("%s from %s: %w", what, node, s.o.TLS.Explain(err))
	}
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusNotFound {
		return nil, fmt.Errorf("%s from %s: solevip on that node is too old for this request", what, node)
	}
	why, _ := io.ReadAll(io.LimitReader(resp.Body, 1024))
	return nil, fmt.Errorf("%s from %s: %s", what, node, bytes.TrimSpace(why))
}
