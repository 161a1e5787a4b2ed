package ledger

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/text/printable"
)

const maxDetail = 4096 // bytes

// Stamp sets a command's time, if it has one, to the wall clock. That time is only for people.
// Stamp also shortens a fence device's output, because an oversized command would never be agreed.
func Stamp(command arbiter.Command) arbiter.Command {
	now := time.Now().UnixMilli()
	switch c := command.(type) {
	case arbiter.Clear:
		c.At, c.Detail = now, printable.Shorten(c.Detail, maxDetail)
		return c
	case arbiter.Report:
		c.At, c.Detail = now, printable.Shorten(c.Detail, maxDetail)
		return c
	case arbiter.ReportPowerOn:
		c.At, c.Detail = now, printable.Shorten(c.Detail, maxDetail)
		return c
	case arbiter.Witness:
		c.At, c.Detail = now, printable.Shorten(c.Detail, maxDetail)
		return c
	case arbiter.Cycled:
		c.At, c.Detail = now, printable.Shorten(c.Detail, maxDetail)
		return c
	case arbiter.Register:
		c.At = now
		return c
	case arbiter.Take:
		c.At = now
		return c
	case arbiter.Release:
		c.At = now
		return c
	case arbiter.Intent:
		c.At = now
		return c
	case arbiter.Attest:
		c.At = now
		return c
	case arbiter.Identify:
		c.At = now
		return c
	case arbiter.Order:
		c.At = now
		return c
	case arbiter.Unfence:
		c.At = now
		return c
	case arbiter.SetDrain:
		c.At = now
		return c
	case arbiter.Maintain:
		c.At = now
		return c
	case arbiter.Cycle:
		c.At = now
		return c
	case arbiter.AcceptLoss:
		c.At = now
		return c
	case arbiter.SetPrimary:
		c.At = now
		return c
	case arbiter.Seal:
		c.At = now
		return c
	}
	return command
}
