package etcd

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/solevip/solevip/internal/host/sleep"
)

// endpoints are the connections to etcd's members, one client each, so that it is known who
// answers and who hangs. One is preferred until it fails; the client's own balancer would go on
// giving a third of the requests to a member that takes them and doesn't answer.
type endpoints struct {
	links    []*link
	timing   timing
	inherits bool // some link began with the credentials of the previous process
	mu       sync.Mutex
	current  int           // index of the preferred link
	lately   time.Duration // what an answer took at most, not long ago
	asking   bool          // suspectLoss is at work
	closed   bool
	losses   atomic.Uint64 // how often no endpoint answered
	wg       sync.WaitGroup
}

// link is the connection to one member.
type link struct {
	url     string
	key     string // one that the user may read
	timing  timing
	refusal atomic.Pointer[refusal] // of the last rehearsal, or nil

	mu          sync.Mutex
	credentials credentials // conf and login are made from them
	conf        clientv3.Config
	login       *login
	client      *clientv3.Client // nil until needed
	doubted     bool             // a request wasn't answered, nor any since
	closed      bool
}

// Settings of the connections. gRPC allows no ping more often than every 10 s; what makes a dead
// connection noticed sooner is the time-out, which is TCP's for what isn't acknowledged too.
const (
	keepAliveTime    = 10 * time.Second
	keepAliveTimeout = time.Second
	maxReconnect     = time.Second
	jitterPercent    = 20 // of the pause between two dials
)

func newEndpoints(o *Options, t timing) (*endpoints, error) {
	configured, err := o.configured()
	if err != nil {
		return nil, err
	}
	e, inherited := &endpoints{timing: t}, o.inherited()
	again := backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: jitterPercent / 100.0}
	again.MaxDelay = min(maxReconnect, t.probe*100/(100+jitterPercent)) // a dial per beat, at least
	dial := []grpc.DialOption{grpc.WithConnectParams(grpc.ConnectParams{Backoff: again, MinConnectTimeout: maxReconnect})}
	if o.dial != nil {
		dial = append(dial, grpc.WithContextDialer(o.dial))
	}
	for _, u := range o.Endpoints {
		c, saved := inherited[u]
		if e.inherits = e.inherits || saved; !saved {
			c = configured
		}
		e.links = append(e.links, newLink(u, o.keyPrefix()+metaKey, t, c, clientv3.Config{
			MaxCallSendMsgSize: math.MaxInt32, // the server has the limit
			DialKeepAliveTime:  keepAliveTime, DialKeepAliveTimeout: keepAliveTimeout,
			MaxUnaryRetries: 1, // the attempts are ours
			Logger:          zap.New(&zapCore{log: o.Log.With("endpoint", u)}),
			DialOptions:     dial,
		}))
	}
	return e, nil
}

func newLink(url, key string, t timing, c credentials, conf clientv3.Config) *link {
	conf.Endpoints, conf.TLS = []string{url}, c.tlsConfig()
	return &link{url: url, key: key, timing: t, credentials: c, conf: conf, login: newLogin(c.User, c.Password, t)}
}

// with returns a link like this one, with another URL or other credentials.
func (l *link) with(url string, c credentials) *link {
	l.mu.Lock()
	defer l.mu.Unlock()
	return newLink(url, l.key, l.timing, c, l.conf)
}

// inUse returns the credentials that the link has now.
func (l *link) inUse() credentials {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.credentials
}

// anonymousTo is a link like this one to another URL, without the user and the password.
func (l *link) anonymousTo(url string) *link {
	other := l.with(url, l.inUse().withoutUser())
	other.conf.Logger = zap.NewNop()
	return other
}

// open is the link's client, once it has logged in. It is also returned if only the login fails.
func (l *link) open(ctx context.Context) (*clientv3.Client, error) {
	c, g, err := l.connect()
	if err == nil {
		_, err = g.await(ctx, c.ActiveConnection())
	}
	return c, err
}

// connect returns the client, which dials in the background, and its login.
func (l *link) connect() (_ *clientv3.Client, _ *login, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil, nil, errClosed
	}
	if l.client == nil {
		conf := l.conf
		if g := l.login; g.user != "" {
			conf.DialOptions = append(slices.Clip(conf.DialOptions), grpc.WithChainUnaryInterceptor(g.unary), grpc.WithChainStreamInterceptor(g.stream))
		}
		l.client, err = clientv3.New(conf)
	}
	return l.client, l.login, err
}

func (l *link) close() {
	l.mu.Lock()
	c, g := l.client, l.login
	l.client, l.closed = nil, true
	l.mu.Unlock()
	if c != nil {
		c.Close()
	}
	g.close()
}

// drop closes a client whose connection may be half open. Requests under way on it fail.
func (l *link) drop(c *clientv3.Client) {
	l.mu.Lock()
	if l.client == c {
		l.client = nil
	}
	l.mu.Unlock()
	c.Close()
}

// status asks the member on the connection that requests use. The client's own Status dials another
// one, which works while that one is half open.
func (l *link) status(ctx context.Context, c *clientv3.Client) (*clientv3.StatusResponse, error) {
	maintenance := clientv3.RetryMaintenanceClient(c, c.ActiveConnection())
	return clientv3.NewMaintenanceFromMaintenanceClient(maintenance, c).Status(ctx, l.url)
}

func (l *link) inDoubt() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.doubted
}

// pick is the link to ask: the preferred one, or the next that isn't in doubt and doesn't refuse.
func (e *endpoints) pick() *link {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i := range e.links {
		if l := e.links[(e.current+i)%len(e.links)]; !l.inDoubt() && l.refusal.Load() == nil {
			return l
		}
	}
	return e.links[e.current]
}

// leave prefers the link after this one.
func (e *endpoints) leave(l *link) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i := range e.links {
		if e.links[i] == l && i == e.current {
			e.current = (i + 1) % len(e.links)
			return
		}
	}
}

// answered prefers a link that has answered, and keeps how long that took for some ten answers.
func (e *endpoints) answered(l *link, took time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i := range e.links {
		if e.links[i] == l {
			e.current = i
		}
	}
	e.lately = max(took, e.lately*4/5)
}

// limit is how long the nth attempt of a request may take: longer when every endpoint was too slow, or answers were
// lately. An etcd that is slow but well would otherwise be given up each time right before it answers.
func (e *endpoints) limit(n int) time.Duration {
	e.mu.Lock()
	defer e.mu.Unlock()
	first := max(e.timing.attempt, min(2*e.lately, e.timing.slow))
	return first << min(n/len(e.links), 3)
}

// ask makes one attempt of a request at one endpoint. lifetime is the ledger's context, so that the
// caller can't cancel the check of an endpoint.
func (e *endpoints) ask(ctx, lifetime context.Context, limit time.Duration, do func(context.Context, *clientv3.Client) error) error {
	l := e.pick()
	login, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	c, err := l.open(login)
	if err != nil {
		e.leave(l)
		e.verify(lifetime, l)
		e.suspectLoss(lifetime)
		return fmt.Errorf("endpoint %s: %w: %w", l.url, errUnsent, err)
	}
	inner, cancel := context.WithTimeout(clientv3.WithRequireLeader(ctx), limit)
	defer cancel()
	sent := time.Now()
	if err = do(inner, c); err == nil {
		e.answered(l, time.Since(sent))
		return nil
	}
	if errors.Is(inner.Err(), context.DeadlineExceeded) {
		e.suspectLoss(lifetime)
	}
	if ctx.Err() == nil && !permanent(err) {
		e.leave(l)
		if inner.Err() != nil {
			e.verify(lifetime, l)
		}
	}
	return fmt.Errorf("endpoint %s: %w", l.url, err)
}

// verify leaves a member that didn't answer a request out until it answers at all; its own status
// needs no quorum. Each time that it doesn't, the connection may be half open, and is made anew.
func (e *endpoints) verify(lifetime context.Context, l *link) {
	l.mu.Lock()
	if l.doubted || l.closed || lifetime.Err() != nil {
		l.mu.Unlock()
		return
	}
	l.doubted = true
	e.wg.Add(1)
	l.mu.Unlock()
	go func() {
		defer e.wg.Done()
		for lifetime.Err() == nil && !e.answers(lifetime, l) {
			sleep.For(lifetime, e.timing.probe)
		}
		l.mu.Lock()
		l.doubted = false
		l.mu.Unlock()
	}()
}

func (e *endpoints) answers(lifetime context.Context, l *link) bool {
	c, err := l.open(lifetime)
	if err != nil {
		if c != nil && !isAnswer(err) {
			l.drop(c)
		}
		return false
	}
	ctx, cancel := context.WithTimeout(lifetime, e.limit(0))
	defer cancel()
	if _, err := l.status(ctx, c); !isAnswer(err) {
		l.drop(c)
		return false
	}
	return true
}

func (e *endpoints) close() {
	for _, l := range e.links {
		l.close()
	}
	e.mu.Lock()
	e.closed = true
	e.mu.Unlock()
	e.wg.Wait()
}

// isAnswer reports whether a member replied, if only to refuse: etcd 3.6 before 3.6.12 gives its
// status to root alone.
func isAnswer(err error) bool {
	switch codeOf(err) {
	case codes.OK, codes.PermissionDenied, codes.Unauthenticated, codes.InvalidArgument, codes.Unimplemented:
		return true
	}
	return false
}

// errUnsent says that a request certainly had no effect: there was nothing to send it on.
var errUnsent = errors.New("not sent")

// permanent says that another attempt would get the same answer, and that this one had no effect.
func permanent(err error) bool {
	if errors.Is(err, errClosed) || tooLarge(err) {
		return true
	}
	switch codeOf(err) {
	case codes.PermissionDenied, codes.Unimplemented:
		return true
	case codes.InvalidArgument:
		return !errors.Is(err, rpctypes.ErrAuthOldRevision)
	}
	return false
}

// tooLarge says that a request was beyond etcd's --max-request-bytes. One that is far beyond is refused by gRPC. Answers have no such limit.
func tooLarge(err error) bool {
	return errors.Is(err, rpctypes.ErrRequestTooLarge) || codeOf(err) == codes.ResourceExhausted && strings.Contains(err.Error(), "message larger than max")
}

// isTLSAlert reports whether the server has refused a handshake. gRPC keeps only the text of that.
func isTLSAlert(err error) bool { return strings.Contains(err.Error(), "remote error: tls: ") }

// codeOf finds gRPC's code; etcd's own errors have one too.
func codeOf(err error) codes.Code {
	if e, ok := errors.AsType[rpctypes.EtcdError](err); ok {
		return e.Code()
	}
	return status.Code(err)
}

// hint says what an operator can do about a permanent error.
func hint(err error) string {
	if errors.Is(err, rpctypes.ErrNoSpace) {
		return "etcd is full: " + freeSpace
	}
	if tooLarge(err) {
		return "raise etcd's --max-request-bytes"
	}
	switch {
	case errors.Is(err, rpctypes.ErrAuthFailed):
		return "write the user's present password into ledger.etcd.password_file, which solevip rereads by itself; " +
			"after a change of username, run solevip reload"
	case errors.Is(err, rpctypes.ErrUserEmpty):
		return "etcd requires a user: add username and password_file under ledger.etcd, and run solevip reload"
	case errors.Is(err, rpctypes.ErrTooManyOps):
		return "raise etcd's --max-txn-ops"
	}
	switch codeOf(err) {
	case codes.PermissionDenied:
		return "grant the user a role with readwrite permission on the ledger's prefix; " +
			"without ledger.etcd.username, the user is the client certificate's common name"
	case codes.Unauthenticated:
		return "check the user and the password, or the certificate's name"
	case codes.InvalidArgument:
		return "see etcd's log"
	}
	return ""
}
