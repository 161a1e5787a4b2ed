package demo

import (
	"context"
	"database/sql"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
)

// client inserts numbered rows, and remembers those whose commit was acknowledged.
type client struct {
	count atomic.Int64 // of acknowledged rows; the other fields may be read after write has returned

	acknowledged []int
	longestPause time.Duration
	lastError    error
}

// write runs until ctx ends. It never repeats a number, because a failed commit may have succeeded.
func (c *client) write(ctx context.Context, db *sql.DB) {
	pace := time.NewTicker(2 * time.Millisecond)
	defer pace.Stop()
	last := time.Now()
	for id := 1; ctx.Err() == nil; id++ {
		attempt, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
		_, c.lastError = db.ExecContext(attempt, "INSERT INTO shop.orders VALUES (?)", id)
		cancel()
		if c.lastError == nil {
			c.acknowledged = append(c.acknowledged, id)
			c.longestPause, last = max(c.longestPause, time.Since(last)), time.Now()
			c.count.Add(1)
		}
		<-pace.C
	}
}

func readRows(ctx context.Context, db *sql.DB) (map[int]bool, error) {
	rows, err := db.QueryContext(ctx, "SELECT id FROM shop.orders")
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	stored := map[int]bool{}
	for rows.Next() {
		var id int
		if err := rows.Scan(&id); err != nil {
			return nil, err
		}
		stored[id] = true
	}
	return stored, rows.Err()
}

// verify prints the final counts, and fails if an acknowledged row is not stored.
func (c *client) verify(out printer, stored map[int]bool) error {
	var lost []int
	for _, id := range c.acknowledged {
		if !stored[id] {
			lost = append(lost, id)
		}
	}
	row := func(name string, value any) { fmt.Fprintf(out, "   %-32s %10v\n", name, value) }
	fmt.Fprint(out, "\nResults\n")
	row("rows acknowledged to the client", len(c.acknowledged))
	row("of these, on the new primary", len(c.acknowledged)-len(lost))
	row("lost", len(lost))
	row("longest pause in writes", lab.Milliseconds(c.longestPause))
	if len(lost) > 0 {
		return fmt.Errorf("acknowledged rows were lost, the first being row %d", lost[0])
	}
	return nil
}
