package health

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"
)

// UDP sends a datagram. Without Reply it is good unless an ICMP error comes back.
type UDP struct {
	Address string
	Send    []byte
	Reply   bool   // one is required
	Expect  string // hex digits that the reply begins with; x stands for any
	// MinLength and MaxLength limit the reply, in bytes. A MaxLength of 0 is no limit.
	MinLength, MaxLength int
	From                 Source
}

func (p UDP) Probe(ctx context.Context) error {
	return p.From.converse(ctx, "udp", p.Address, func(c net.Conn) error {
		if _, err := c.Write(p.Send); err != nil {
			return err
		}
		if end, limited := ctx.Deadline(); limited && !p.Reply { // silence must be reported in time
			defer time.AfterFunc(time.Until(end)*4/5, func() { c.SetDeadline(time.Now()) }).Stop()
		}
		reply := make([]byte, 1<<16)
		n, err := c.Read(reply)
		switch {
		case !p.Reply && (err == nil || errors.Is(err, os.ErrDeadlineExceeded)):
			return nil
		case err != nil:
			return err
		}
		return p.judge(reply[:n])
	})
}

func (p UDP) judge(reply []byte) error {
	if len(reply) < max(p.MinLength, (len(p.Expect)+1)/2) {
		return fmt.Errorf("the reply of %d bytes is too short", len(reply))
	}
	if p.MaxLength > 0 && len(reply) > p.MaxLength {
		return fmt.Errorf("the reply of %d bytes is too long", len(reply))
	}
	digits := hex.EncodeToString(reply)
	for i, want := range []byte(strings.ToLower(p.Expect)) {
		if want != 'x' && want != digits[i] {
			return fmt.Errorf("the reply begins with %s, not %s", digits[:len(p.Expect)], p.Expect)
		}
	}
	return nil
}
