package health

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/textproto"
)

// SMTP is good when a mail server greets with 220 and answers HELO with 250 (RFC 5321 §3.1).
type SMTP struct {
	Address string
	Helo    string
	From    Source
}

const smtpLimit = 16 << 10 // bytes that are read of a server's answers

func (p SMTP) Probe(ctx context.Context) error {
	return p.From.converse(ctx, "tcp", p.Address, func(c net.Conn) error {
		r := textproto.NewReader(bufio.NewReader(io.LimitReader(c, smtpLimit)))
		if _, _, err := r.ReadResponse(220); err != nil {
			return fmt.Errorf("greeting: %.100q", err)
		}
		if _, err := fmt.Fprintf(c, "HELO %s\r\n", p.Helo); err != nil {
			return err
		}
		if _, _, err := r.ReadResponse(250); err != nil {
			return fmt.Errorf("answer to HELO: %.100q", err)
		}
		_, _ = io.WriteString(c, "QUIT\r\n") // only keeps the server's log quiet
		return nil
	})
}
