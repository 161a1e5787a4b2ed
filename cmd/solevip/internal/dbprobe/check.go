package dbprobe

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"
)

const (
	// pageRows is how many rows one statement reads.
	pageRows = 10000
	// slowStatement is the least timeout for the check's statements, whose speed isn't measured.
	slowStatement = 10 * time.Second
)

// Finish looks for the acknowledged rows, and waits as long as patience for a server that takes
// writes. It drops the table unless rows are missing or unchecked.
func (p *Probe) Finish(ctx context.Context, patience time.Duration) Report {
	r := &p.report
	waiting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	p.printf("checking the rows; another Ctrl-C gives up")
	p.failure.Store(nil)
	var found comparison
	err := p.retry(waiting, func() (err error) {
		found, err = p.compare(ctx)
		return err
	})
	switch {
	case errors.Is(err, errNoTable):
		r.TableGone, found = true, comparison{acked: p.acked}
		found.end()
	case err != nil:
		r.CheckError, r.TableKept = p.lastFailure(), true
		return *r
	default:
		defer p.conn.close()
		r.TableKept = found.missing > 0 || p.dropTable(ctx) != nil
	}
	r.Checked, r.Missing, r.UnansweredCommitted = true, &found.missing, &found.extra
	r.MissingRows = append(r.MissingRows, found.missingRows...)
	return *r
}

func (p *Probe) dropTable(ctx context.Context) error {
	err := p.target.checkWritable(ctx, p.conn)
	if err == nil {
		_, err = p.conn.run(ctx, "DROP TABLE "+p.report.Table)
	}
	if err != nil {
		p.printf("the table was not dropped: %s", p.target.describe(err))
	}
	return err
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
		const page = "SELECT n FROM %s WHERE n > %d ORDER BY n LIMIT %d"
		rows, err := p.conn.run(ctx, fmt.Sprintf(page, p.report.Table, c.last, pageRows))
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
