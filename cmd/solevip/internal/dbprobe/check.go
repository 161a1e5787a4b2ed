package dbprobe

import (
	"context"
	"errors"
	"math"
	"strconv"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
)

// Finish looks for the acknowledged rows, and waits as long as patience for one server that takes
// writes. It drops the table unless rows are missing or unchecked.
func (p *Probe) Finish(ctx context.Context, patience time.Duration) Report {
	r := &p.report
	defer p.disconnect()
	p.printf("checking the rows; a second Ctrl-C gives up")
	found, err := p.check(ctx, patience)
	switch {
	case errors.Is(err, errNoTable):
		r.TableGone, found = true, comparison{acked: p.acked}
		found.end()
	case err != nil:
		r.CheckError, r.TableKept = p.target.describe(err), true
		return *r
	default:
		r.TableKept = found.missing > 0 || !p.dropTable(ctx)
	}
	r.Checked, r.Missing, r.UnansweredCommitted = true, &found.missing, &found.extra
	r.MissingRows = append(r.MissingRows, found.missingRows...)
	return *r
}

// check compares on a new connection, because a proxy may have left the old one on a former primary.
func (p *Probe) check(ctx context.Context, patience time.Duration) (found comparison, err error) {
	for began := time.Now(); ; sleep.For(ctx, retryDelay(time.Since(began))) {
		p.disconnect()
		if p.conn, err = p.target.connectToOnly(ctx, p.o.Timeout); err == nil {
			found, err = p.compare(ctx)
		}
		switch {
		case err == nil || errors.Is(err, errNoTable):
			return found, err
		case ctx.Err() != nil:
			return found, errors.New("the check was interrupted")
		case time.Since(began) >= patience:
			return found, err
		}
	}
}

// compare reads the rows in a transaction that also writes one. Its commit shows that the rows came
// from a primary, and not from a replica that lags or a primary that has been cut off.
func (p *Probe) compare(ctx context.Context) (comparison, error) {
	c := comparison{acked: p.acked}
	p.conn.timeout = max(p.conn.timeout, slowStatement)
	if _, err := p.conn.run(ctx, "BEGIN"); err != nil {
		return c, err
	}
	p.last++
	if err := p.insert(ctx, -p.last); err != nil {
		return c, err
	}
	for more := true; more; {
		rows, err := p.rowsAbove(ctx, c.last)
		if err != nil {
			return c, err
		}
		for _, row := range rows {
			n, err := strconv.ParseInt(row, 10, 64)
			if err != nil {
				return c, err
			}
			c.found(n)
		}
		more = len(rows) > 0
	}
	c.end()
	_, err := p.conn.run(ctx, "COMMIT")
	return c, err
}

// comparison compares the acknowledged numbers with the table's, which arrive in ascending order.
type comparison struct {
	acked       []Range // those that end above last
	last        int64   // the highest number found
	missing     int64
	missingRows []Range // the first maxListed
	extra       int64   // rows that exist without an acknowledgement
}

func (c *comparison) found(n int64) {
	c.skipTo(n)
	if len(c.acked) == 0 || n < c.acked[0].First {
		c.extra++
	}
	c.last = n
}

func (c *comparison) end() { c.skipTo(math.MaxInt64) }

// skipTo records the acknowledged numbers between the last one found and n as missing.
func (c *comparison) skipTo(n int64) {
	for ; len(c.acked) > 0; c.acked = c.acked[1:] {
		r := c.acked[0]
		if gap := (Range{max(r.First, c.last+1), min(r.Last, n-1)}); gap.First <= gap.Last {
			c.missing += gap.Last - gap.First + 1
			if len(c.missingRows) < maxListed {
				c.missingRows = append(c.missingRows, gap)
			}
		}
		if r.Last >= n {
			return
		}
	}
}
