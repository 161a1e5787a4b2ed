package wire

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"

	"github.com/solevip/solevip/internal/problem"
)

// ConnectError says why no connection to a peer came about.
type ConnectError struct {
	Peer string
	Err  error
}

func (e *ConnectError) Error() string { return fmt.Sprintf("connect to %s: %v", e.Peer, e.Err) }

func (e *ConnectError) Unwrap() error { return e.Err }

// Explain says in a few words why a request failed, for a text that has named the peer already. It
// has a remedy only where the error carries one.
func Explain(err error) problem.Problem {
	if c, is := errors.AsType[*ConnectError](err); is {
		err = c.Err
	}
	p := problem.Of(err, problem.Other)
	errno, isErrno := errors.AsType[syscall.Errno](err)
	switch {
	case p.Code != problem.Other:
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		p.What = "no answer"
	case isErrno:
		p.What = errno.Error()
	case errors.Is(err, net.ErrClosed):
		p.What = "connection lost"
	}
	return p
}
