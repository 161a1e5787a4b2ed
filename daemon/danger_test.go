package daemon_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/fence"
)

// taped writes warnings, and what ends them, to the tape.
func taped(c *cluster) *slog.Logger {
	return slog.New(slog.NewTextHandler(lines(func(text string) {
		if strings.Contains(text, ` unprotected"`) || strings.Contains(text, ` blocked"`) || strings.Contains(text, "the maintenance is over") {
			_, text, _ = strings.Cut(text, "level=")
			c.tape.add("logged %s", text)
		}
	}), nil))
}

type lines func(string)

func (f lines) Write(b []byte) (int, error) { f(strings.TrimSpace(string(b))); return len(b), nil }

func TestUnprotectedIsLoggedOncePerChange(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.log = taped(c)
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerUnknown })
		c.held()
		time.Sleep(5 * time.Minute) // each minute its path is found broken again
		c.want("warnings", c.tape.count("logged WARN"), 1)
		c.awaitFrom(0, `logged WARN msg="group db is unprotected" component=daemon target=db1`, c.now())
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerOn })
		time.Sleep(2 * time.Minute)
		c.awaitFrom(0, `logged INFO msg="group db is no longer unprotected" component=daemon target=db1`, c.now())
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerUnknown })
		time.Sleep(2 * time.Minute)
		c.want("warnings", c.tape.count("logged WARN"), 2)
	})
}

func TestBlockedIsShownUntilThereIsEvidence(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.log = taped(c)
		c.held()
		c.want("blocked", c.db("db2").Blocked, "")
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerUnknown })
		c.kill("db1")
		time.Sleep(time.Minute) // retries come and go meanwhile
		g := c.db("db2")
		c.says(errors.New(g.Blocked), "fencing of db1 failed, so the node may still be running", "no route to host", "solevip fence confirm db1")
		c.says(errors.New(strings.Join(c.status("db2").Warnings, "; ")), "group db is blocked: fencing of db1 failed, so the node may still be running")
		c.want("warnings of the block", c.tape.count(`logged WARN msg="group db is blocked"`), 1)
		c.want("held", g.Held, false)
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerOn })
		c.await("db2 binds db epoch 2", time.Minute)
		time.Sleep(2 * time.Second)
		c.want("blocked", c.db("db2").Blocked, "")
		c.want("ends of the block", c.tape.count(`logged INFO msg="group db is no longer blocked"`), 1)
	})
}

// observed writes what is counted to the tape.
type observed struct{ tape *tape }

func (o observed) Renewal(outcome string, took time.Duration) {
	o.tape.add("counted a beat %s after %v", outcome, took)
}
func (o observed) Hook(group, stage, outcome string, took time.Duration) {
	o.tape.add("counted %s of %s %s after %v", stage, group, outcome, took)
}
func (o observed) Fence(target, method, outcome string, took time.Duration) {
	o.tape.add("counted a fence of %s by %s: %s after %v", target, method, outcome, took)
}

func TestWhatHappensIsCounted(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.observer = observed{c.tape}
		c.hook = func(_ context.Context, node, stage string, _ hook.Facts) error {
			time.Sleep(30 * time.Millisecond)
			if node == "db2" {
				return fmt.Errorf("%s: no", stage)
			}
			return nil
		}
		c.held()
		c.awaitFrom(0, "counted promote of db ok after 30ms", c.now())
		c.await("counted a beat agreed after 5ms", interval)
		c.machine["db1"].running.replica.set(silent)
		c.await("counted a beat lost after 750ms", ttl)
		c.kill("db1")
		c.await("counted a fence of db1 by bmc db1: off after ", time.Minute)
		c.await("counted promote of db failed after 30ms", time.Minute)
	})
}
