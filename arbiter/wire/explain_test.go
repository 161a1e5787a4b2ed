package wire

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/solevip/solevip/internal/problem"
)

func TestAFailedRequestInAFewWords(t *testing.T) {
	for want, cause := range map[string]error{
		"connection refused": &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)},
		"no answer":          &net.OpError{Op: "dial", Net: "tcp", Err: os.ErrDeadlineExceeded},
		"refused: too old":   errors.New("refused: too old"),
		"it ended; renew it": problem.Problem{Code: problem.CertificateInvalid, What: "it ended", Remedy: "renew it"},
	} {
		l := NewLink(LinkOptions{Peer: "arb", Dial: func(context.Context) (net.Conn, error) { return nil, &ConnectError{"arb", cause} }})
		if got := fmt.Sprint(Explain(l.Call(t.Context(), AskHello, nil, nil))); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
