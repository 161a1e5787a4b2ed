package etcd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/solevip/solevip/internal/host/sleep"
)

// login keeps the token of one endpoint, across connections. etcd's client can't be left to do that.
// It sends the refused token along with the next login, which etcd 3.4.23 refuses after hashing the
// password. It also logs in for each request that is refused and each watch, within their deadlines.
type login struct {
	user, password string // "" for none
	timing         timing
	lifetime       context.Context // ends at close
	stop           context.CancelFunc
	wg             sync.WaitGroup

	mu       sync.Mutex
	token    string // "" while etcd has no authentication
	valid    bool   // a login gave the token, and etcd has not refused it since
	worked   time.Time
	last     *loginAttempt // nil before the first
	timeouts int           // of logins, in a row
}

// loginAttempt is one login. All callers that need a token meanwhile share its result.
type loginAttempt struct {
	done  chan struct{}
	ended time.Time // zero until done is closed
	err   error
}

const (
	// refusedFor is how long the refusal of a password is repeated without asking etcd.
	refusedFor = 5 * time.Second
	// trustedFor is how long after its last use a token can't be the reason for a timeout.
	trustedFor = 2 * surveyEvery
)

// errLoginEnded is no permanent error, because the link may have a login with newer credentials.
var errLoginEnded = errors.New("the connection was closed")

func newLogin(user, password string, t timing) *login {
	g := &login{user: user, password: password, timing: t}
	g.lifetime, g.stop = context.WithCancel(context.Background())
	return g
}

func (g *login) close() {
	g.mu.Lock()
	g.stop()
	g.mu.Unlock()
	g.wg.Wait()
}

// await returns a token that is not known to be refused. A login goes on when ctx ends, so a dead
// member holds up no caller for longer than it can afford, and a slow hash is not wasted.
func (g *login) await(ctx context.Context, conn *grpc.ClientConn) (string, error) {
	for {
		g.mu.Lock()
		if g.valid || g.user == "" {
			defer g.mu.Unlock()
			return g.token, nil
		}
		attempt := g.begin(conn)
		g.mu.Unlock()
		select {
		case <-attempt.done:
			if attempt.err != nil {
				return "", fmt.Errorf("log in: %w", attempt.err)
			}
		case <-ctx.Done():
			return "", fmt.Errorf("log in: %w", ctx.Err())
		}
	}
}

// begin starts a login, unless one is under way or was just refused. The lock is held.
func (g *login) begin(conn *grpc.ClientConn) *loginAttempt {
	var pause time.Duration
	switch last := g.last; {
	case g.lifetime.Err() != nil:
		closed := &loginAttempt{done: make(chan struct{}), err: errLoginEnded}
		close(closed.done)
		return closed
	case last == nil:
	case last.ended.IsZero(), permanent(last.err) && time.Since(last.ended) < refusedFor:
		return last
	case last.err == nil: // an etcd that refuses each new token must not hash without a pause
		pause = g.timing.probe - time.Since(last.ended)
	}
	attempt, limit := &loginAttempt{done: make(chan struct{})}, g.timing.login<<min(1+g.timeouts, 3)
	g.last = attempt
	g.wg.Go(func() {
		sleep.For(g.lifetime, pause)
		ctx, cancel := context.WithTimeout(clientv3.WithRequireLeader(g.lifetime), limit)
		defer cancel()
		got, err := pb.NewAuthClient(conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: g.user, Password: g.password})
		if err = rpctypes.Error(err); errors.Is(err, rpctypes.ErrAuthNotEnabled) {
			err = nil
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		defer close(attempt.done)
		attempt.ended, attempt.err = time.Now(), err
		if err == nil {
			g.token, g.valid, g.worked, g.timeouts = got.GetToken(), true, attempt.ended, 0
		} else if codeOf(err) == codes.DeadlineExceeded {
			g.timeouts++
		}
	})
	return attempt
}

// unary sends a request with the token. If etcd refuses the token, the request had no effect, and is
// repeated once after a new login.
func (g *login) unary(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, send grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if method == pb.Auth_Authenticate_FullMethodName {
		return send(ctx, method, req, reply, conn, opts...)
	}
	for again := true; ; again = false {
		token, err := g.await(ctx, conn)
		if err != nil {
			return err
		}
		err = send(withToken(ctx, token), method, req, reply, conn, opts...)
		if refused := g.note(conn, method, token, err); !refused || !again {
			return err
		}
	}
}

// note takes the result of a request, and reports whether etcd has refused its token.
func (g *login) note(conn *grpc.ClientConn, method, token string, err error) (refused bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch err = rpctypes.Error(err); {
	case errors.Is(err, rpctypes.ErrInvalidAuthToken), errors.Is(err, rpctypes.ErrAuthOldRevision), errors.Is(err, rpctypes.ErrUserEmpty):
		g.valid = g.valid && g.token != token
		return true
	case token == "" && errors.Is(err, rpctypes.ErrPermissionDenied):
		// Authentication was enabled since the login, and etcd took the certificate's name for the user.
		g.valid = g.valid && g.token != token
		return true
	case !strings.HasPrefix(method, "/etcdserverpb.KV/"): // etcd 3.4 checks no token for its status
	case err == nil:
		g.worked = time.Now()
	case codeOf(err) == codes.DeadlineExceeded && time.Since(g.worked) > trustedFor:
		// A token names a Raft index, for which etcd waits. A restored etcd may not reach it for days.
		g.begin(conn)
	}
	return false
}

// stream opens a watch with the token. etcd refuses that within the stream: see [Ledger.follow].
func (g *login) stream(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	token, err := g.await(ctx, conn)
	if err != nil {
		return nil, err
	}
	return open(withToken(ctx, token), desc, conn, method, opts...)
}

func withToken(ctx context.Context, token string) context.Context {
	if token == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token)
}
