package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"syscall"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/text/printable"
)

// Socket is the control socket's path in a run directory.
func Socket(runDir string) string { return filepath.Join(runDir, "control.sock") }

// Client talks to the daemon of a run directory.
type Client struct {
	// Printable makes every text of an answer one line without control characters, for a terminal.
	// The texts quote hooks, devices and operators.
	Printable bool

	runDir   string
	patience time.Duration // for a status, and between two looks at whether the daemon is alive
	http     *http.Client
}

// NewClient is a client of the daemon that runs with a run directory.
func NewClient(runDir string) *Client {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return dialDaemon(ctx, runDir) }
	return &Client{runDir: runDir, patience: statusTimeout, http: &http.Client{Transport: &http.Transport{DialContext: dial}}}
}

// ErrNoDaemon is wrapped when nothing answers at the control socket.
var ErrNoDaemon = errors.New("no solevip daemon answers")

// ErrHangs is an [ErrNoDaemon] whose process is there: it listens, and says nothing.
var ErrHangs error = hangs{}

type hangs struct{}

func (hangs) Error() string        { return "the solevip daemon is running but not responding" }
func (hangs) Is(target error) bool { return target == ErrNoDaemon }

// errEnded is what becomes of a request when the daemon ends.
var errEnded = &Error{What: "the daemon exited before it answered, so the result of the request is unknown", Hint: "see solevip status, here or on another node"}

// statusTimeout bounds the wait for a status: a daemon that was frozen accepts connections and
// answers none.
const statusTimeout = 5 * time.Second

// Status asks for the node's view.
func (c *Client) Status(ctx context.Context) (Status, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, c.patience, fmt.Errorf("%w: no answer within %v at %s", ErrHangs, c.patience, Socket(c.runDir)))
	defer cancel()
	return statusRoute.call(ctx, c, nil)
}

// attended is a context for a request that may take as long as it must (a fence, a planned move): it ends
// when the daemon gives no status any more.
func (c *Client) attended(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, give := context.WithCancelCause(ctx)
	go func() {
		for {
			if !sleep.For(ctx, c.patience) {
				return
			}
			if _, err := c.Status(ctx); errors.Is(err, ErrNoDaemon) {
				give(fmt.Errorf("%w; the request may still be carried out when the daemon resumes", err))
			}
		}
	}()
	return ctx, func() { give(nil) }
}

// call sends a request, and reads its answer.
func (r route[Request, Answer]) call(ctx context.Context, c *Client, in Request) (none Answer, _ error) {
	resp, err := c.do(ctx, r.method, r.path, in)
	if err != nil {
		return none, err
	}
	return decode[Answer](c, resp)
}

// ask is call for a request that may take long.
func (r route[Request, Answer]) ask(ctx context.Context, c *Client, in Request) (Answer, error) {
	ctx, cancel := c.attended(ctx)
	defer cancel()
	return r.call(ctx, c, in)
}

// run is ask without the empty answer.
func (r command[Request]) run(ctx context.Context, c *Client, in Request) error {
	_, err := r.ask(ctx, c, in)
	return err
}

// Watch calls each with every changed Status until ctx ends, which is no error, or the daemon does. One that is reloaded goes on.
func (c *Client) Watch(ctx context.Context, each func(Status) error) error {
	for {
		var last Status
		err := c.watch(ctx, func(s Status) error {
			last = s
			return each(s)
		})
		if !errors.Is(err, ErrNoDaemon) || last.Configuration.Since == "" {
			return err
		}
		patient, cancel := context.WithTimeout(ctx, reloadAbsence)
		_, gone := c.replaced(patient, last.Configuration)
		cancel()
		if gone != nil {
			return err
		}
	}
}

func (c *Client) watch(ctx context.Context, each func(Status) error) error {
	attended, cancel := c.attended(ctx)
	defer cancel()
	resp, err := c.do(attended, watchRoute.method, watchRoute.path, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if err := refusal(resp); err != nil {
		return err
	}
	d := json.NewDecoder(resp.Body)
	for {
		var s Status
		switch err := d.Decode(&s); {
		case ctx.Err() != nil:
			return nil
		case err != nil && attended.Err() != nil:
			return context.Cause(attended)
		case err != nil: // the stream has no end of its own
			return fmt.Errorf("%w any more at %s (%v)", ErrNoDaemon, Socket(c.runDir), err)
		}
		if err := each(shown(c, s)); err != nil {
			return err
		}
	}
}

func (c *Client) do(ctx context.Context, method, path string, in any) (*http.Response, error) {
	if err := checkTexts(in); err != nil { // the daemon may hang up before it has read all of it
		return nil, err
	}
	var payload io.Reader
	if in != nil {
		b, err := json.Marshal(in)
		if err != nil {
			return nil, err
		}
		payload = bytes.NewReader(b)
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://solevip"+path, payload)
	if err != nil {
		return nil, err
	}
	resp, err := c.http.Do(req)
	if errors.Is(err, syscall.EAGAIN) { // so many have asked before that the kernel takes no more
		return nil, fmt.Errorf("%w at %s", ErrHangs, Socket(c.runDir))
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return nil, fmt.Errorf("%w at %s (%w)", ErrNoDaemon, Socket(c.runDir), op.Err)
	}
	if err != nil && ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) {
		return nil, errEnded
	}
	return resp, err
}

// refusal is the error that the daemon answered, or nil.
func refusal(resp *http.Response) error {
	if resp.StatusCode == http.StatusOK {
		return nil
	}
	e := &Error{}
	if json.NewDecoder(resp.Body).Decode(e) != nil || e.What == "" {
		e = &Error{What: "the daemon answered " + resp.Status}
	}
	return printable.Copy(e)
}

// decode reads an answer, and closes it.
func decode[T any](c *Client, resp *http.Response) (out T, _ error) {
	defer resp.Body.Close()
	if err := refusal(resp); err != nil {
		return out, err
	}
	if err := json.NewDecoder(resp.Body).Decode(&out); err != nil {
		return out, fmt.Errorf("answer of the daemon: %w", err)
	}
	return shown(c, out), nil
}

func shown[T any](c *Client, answer T) T {
	if c.Printable {
		return printable.Copy(answer)
	}
	return answer
}
