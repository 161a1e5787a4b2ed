package daemon_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/solevip/solevip/daemon"
)

// slowHandler lets all other goroutines run whenever a line is logged.
type slowHandler struct{}

func (slowHandler) Enabled(context.Context, slog.Level) bool { return true }
func (h slowHandler) WithAttrs([]slog.Attr) slog.Handler     { return h }
func (h slowHandler) WithGroup(string) slog.Handler          { return h }

func (slowHandler) Handle(context.Context, slog.Record) error {
	time.Sleep(time.Nanosecond)
	return nil
}

// A busy loop can finish a quick promotion before it hands the record with the take to the session.
// The scheduler decides that, and does so in about one story of three.
func TestAGroupThatComesUpWithinOneTurnIsReportedUp(t *testing.T) {
	for range 25 {
		story(t, func(t *testing.T, c *cluster) {
			c.alter = func(node string, o *daemon.Options) {
				if node == "db2" {
					o.Log = slog.New(slowHandler{})
				}
			}
			c.held()
			if _, err := c.switchover("db1", "db2"); err != nil {
				t.Error(err)
			}
			c.want("up in the ledger", c.ledger.record().Up("db"), true)
		})
	}
}
