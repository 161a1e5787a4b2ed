package ipmi

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/bougou/go-ipmi/pkg/client"
	"github.com/bougou/go-ipmi/pkg/types"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/fence/ipmi/internal/verify"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

const (
	// closeTimeout bounds the courtesy of ending a session. A BMC drops one that is left open after a
	// minute, and until then it may have none for the next fence.
	closeTimeout = 500 * time.Millisecond
	// fullTimeout is how long a BMC is asked again that has no free session. Others need theirs for a
	// moment: another member's check, a monitoring system.
	fullTimeout = 3 * time.Second
	fullPause   = 250 * time.Millisecond
)

// session opens a session, does one thing in it, and ends it. A BMC that has no free session is asked
// again for a while. One that falls silent within the session has perhaps dropped it, for another's sake
// or because it restarts: do is then called again, once, in a new session.
func (d *Device) session(ctx context.Context, do func(*client.Client) error) error {
	began, dropped := time.Now(), false
	for {
		opened, err := d.login(ctx, do)
		switch {
		case err == nil || ctx.Err() != nil:
			return d.explain(ctx, err)
		case opened && !dropped && timedOut(err):
			dropped = true
		case errors.Is(err, ErrFull) && time.Since(began) < fullTimeout:
			if !sleep.For(ctx, fullPause) {
				return err
			}
		default:
			return d.explain(ctx, err)
		}
	}
}

// login tries the cipher suites until one opens a session, and does one thing in it. Each is tried on a
// socket of its own, so that a late answer to one isn't taken for an answer to the next.
func (d *Device) login(ctx context.Context, do func(*client.Client) error) (opened bool, err error) {
	order := d.order()
	var refusals refusals
	for i, suite := range order {
		opened, err := d.try(ctx, suite, do)
		if opened {
			d.first.Store(int32(suite))
			d.opened.Store(true)
			return true, err
		}
		ignored := says(err, opening) && (timedOut(err) || errors.Is(context.Cause(ctx), context.DeadlineExceeded))
		if ignored { // some BMCs don't refuse a suite that they don't know: the next call begins with another one
			d.first.Store(int32(order[(i+1)%len(order)]))
		}
		if ctx.Err() != nil || fence.NotSent(err) != nil || silent(err) && !ignored {
			return false, err
		}
		refusals.add(suite, err)
		if says(err, passwordRefusals) || errors.Is(err, verify.ErrLoginCode) {
			// The next suite would cost the account another attempt. If none has worked yet, the fault may
			// be this suite's, so the next call begins with another one.
			if !d.opened.Load() {
				d.first.Store(int32(order[(i+1)%len(order)]))
			}
			break
		}
	}
	if refusals.ignored == len(order) {
		return false, fmt.Errorf("%w at %s to a login, though it answers otherwise", ErrUnreachable, d.address)
	}
	if refusals.auth && d.privilege == types.PrivilegeLevelOperator {
		// They hash another privilege level into the login, which looks like a wrong password.
		refusals.texts = append(refusals.texts, "if the password is right, try privilege: administrator, which some older BMCs need")
	}
	return false, fmt.Errorf("%w (user %s, %s): %s", refusals.kind(), d.username, d.privilege, strings.Join(refusals.texts, "; "))
}

// refusals are the answers to the cipher suites.
type refusals struct {
	texts      []string
	auth, full bool
	// How many suites the BMC has refused as such, and how many it has left unanswered.
	refused, ignored int
}

func (r *refusals) add(suite types.CipherSuiteID, err error) {
	text := flat(err)
	if silent(err) {
		text = "no answer" // the library's text for it is long, and adds nothing
	} else if dropped, is := errors.AsType[*droppedError](err); is {
		text = dropped.reason.Error()
	}
	r.texts = append(r.texts, fmt.Sprintf("suite %d: %s", suite, text))
	r.auth = r.auth || says(err, loginRefusals) || errors.Is(err, verify.ErrLoginCode)
	r.full = r.full || says(err, fullRefusals)
	if silent(err) {
		r.ignored++
	} else if says(err, suiteRefusals) || errors.Is(err, verify.ErrAlgorithms) {
		r.refused++
	}
}

// kind is what the refusals come to. Whatever the other suites say: with one it got as far as the login.
func (r *refusals) kind() error {
	switch {
	case r.auth:
		return ErrAuth
	case r.full:
		return ErrFull
	case r.refused == len(r.texts):
		return ErrCipher
	case r.ignored > 0: // that suite may be the one that works
		return ErrUnreachable
	}
	return ErrLogin
}

// order is the suites, with the one to begin with in front.
func (d *Device) order() []types.CipherSuiteID {
	first := types.CipherSuiteID(d.first.Load())
	if d.first.Load() < 0 {
		return d.suites
	}
	others := slices.DeleteFunc(slices.Clone(d.suites), func(s types.CipherSuiteID) bool { return s == first })
	return append([]types.CipherSuiteID{first}, others...)
}

// try opens a session with one suite. Opened says that the BMC let us in, and err is then what
// came of do.
func (d *Device) try(ctx context.Context, suite types.CipherSuiteID, do func(*client.Client) error) (opened bool, err error) {
	plain, err := (&net.Dialer{}).DialContext(ctx, "udp", d.address)
	if err != nil {
		return false, err
	}
	conn := &socket{Conn: plain, grace: min(d.timeout/4, maxGrace), session: verify.Session{Password: d.password, Key: d.key}}
	defer conn.Close()

	c, err := client.NewClient(d.address, 0, d.username, d.password)
	if err != nil {
		return false, err
	}
	c.WithUDPProxy(conn).WithTimeout(d.timeout).WithRetry(retries).
		WithCipherSuiteID(suite).WithMaxPrivilegeLevel(d.privilege)
	setKey(c, d.key)
	defer end(ctx, c) // a login that fails late has opened a session, too
	if err := conn.withReason(c.Connect(ctx)); err != nil {
		return false, err
	}
	return true, conn.withReason(do(c))
}

// end ends the session if one is open, also after ctx. The BMC's answer changes nothing.
func end(ctx context.Context, c *client.Client) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	_ = c.WithTimeout(closeTimeout / Sends).WithRetry(retries).Close(ctx)
}

// explain says in our words what the library met. Its own errors end here: they run over several
// lines, and join causes as text.
func (d *Device) explain(ctx context.Context, err error) error {
	dropped, _ := errors.AsType[*droppedError](err)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fence.ErrRevoked), ctx.Err() == nil && inOurWords(err):
		return err
	case fence.NotSent(err) != nil:
		errno, _ := errors.AsType[syscall.Errno](err) // the library's text adds nothing
		return fence.NotSent(fmt.Errorf("sending to %s: %w", d.address, errno))
	case dropped != nil && timedOut(err) && errors.Is(err, verify.ErrLate):
		return fmt.Errorf("%w at %s, only %w", ErrUnreachable, d.address, dropped.reason)
	case dropped != nil && timedOut(err):
		return problem.Mark(problem.FenceDeviceError, fmt.Errorf("%w: %w", ErrNotAuthentic, dropped.reason))
	case ctx.Err() == nil && unreachable(err):
		return fmt.Errorf("%w at %s: %s", ErrUnreachable, d.address, flat(err))
	case ctx.Err() == nil && timedOut(err): // the library's text for it is long, and adds nothing
		return fmt.Errorf("%w at %s", ErrUnreachable, d.address)
	case errors.Is(context.Cause(ctx), context.DeadlineExceeded):
		return fmt.Errorf("%w at %s: %w", ErrUnreachable, d.address, context.Cause(ctx))
	case ctx.Err() != nil:
		return fmt.Errorf("ipmi session with %s: %w", d.address, context.Cause(ctx))
	}
	if _, refused := types.IsResponseError(err); refused {
		return problem.Mark(problem.FenceRequestRefused, errors.New(flat(err)))
	}
	return errors.New(flat(err))
}

func inOurWords(err error) bool {
	ours := []error{ErrAuth, ErrUnreachable, ErrCipher, ErrLogin, ErrStarting, ErrFull}
	return slices.ContainsFunc(ours, func(e error) bool { return errors.Is(err, e) })
}

// silent reports whether nobody answered.
func silent(err error) bool { return unreachable(err) || timedOut(err) }

// timedOut reports whether nobody answered in time.
func timedOut(err error) bool {
	return errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded) || // the second a moment before ctx ends itself
		strings.Contains(err.Error(), "before UDP read deadline") || // of a command
		strings.Contains(err.Error(), "UDP read timed out") // of opening a session
}

// unreachable reports whether the network says that nobody can answer.
func unreachable(err error) bool {
	var dns *net.DNSError
	return errors.Is(err, net.ErrClosed) || errors.As(err, &dns) ||
		errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH)
}

// opening is the library's text for what went wrong after the BMC had answered for the first time. Text, as
// below, because Connect keeps no causes; the tests see to it that they match.
var opening = []string{"connect20 failed"}

// passwordRefusals are the library's texts for a name, password or K_g that the BMC doesn't take.
var passwordRefusals = []string{
	types.NewRmcpStatusError(types.RmcpStatusCodeUnauthorizedName).Error(),
	types.NewRmcpStatusError(types.RmcpStatusCodeInvalidIntegrityCheckValue).Error(),
}

// loginRefusals adds those for a privilege, which another cipher suite may allow.
var loginRefusals = append([]string{
	types.NewRmcpStatusError(types.RmcpStatusCodeUnauthorizedRoleOfPriLevel).Error(),
	types.NewRmcpStatusError(types.RmcpStatusCodeInvalidRole).Error(),
	"SetSessionPrivilegeLevel",
}, passwordRefusals...)

// suiteRefusals are its texts for a cipher suite that the BMC doesn't have. Some BMCs call it an illegal
// parameter.
var suiteRefusals = []string{
	types.NewRmcpStatusError(types.RmcpStatusCodeInvalidAuthAlg).Error(),
	types.NewRmcpStatusError(types.RmcpStatusCodeInvalidIntegrityAlg).Error(),
	types.NewRmcpStatusError(types.RmcpStatusCodeInvalidConfidentAlg).Error(),
	types.NewRmcpStatusError(types.RmcpStatusCodeNoMatchingAuthPayload).Error(),
	types.NewRmcpStatusError(types.RmcpStatusCodeNoMatchingIntegrityPayload).Error(),
	types.NewRmcpStatusError(types.RmcpStatusCodeNoCipherSuiteMatch).Error(),
	types.NewRmcpStatusError(types.RmcpStatusCodeIllegalParameter).Error(),
}

// fullRefusals are its texts for a BMC without a free session.
var fullRefusals = []string{
	types.NewRmcpStatusError(types.RmcpStatusCodeNoResToCreateSess).Error(),
	types.NewRmcpStatusError(types.RmcpStatusCodeNoResToCreateSessAtRole).Error(),
}

func says(err error, texts []string) bool {
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(err.Error(), text) })
}

// flat is an error on one line.
func flat(err error) string { return strings.Join(strings.Fields(err.Error()), " ") }
