//go:build linux

package mysql

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/test/kit/tier"
)

// A third member applied a commit that the next primary never got. That is saved by itself, beside the
// old data.
func TestRenew(t *testing.T) {
	tier.Lab(t)
	a, b, l := newPair(t, "")
	third := newServer(t, "")
	must(t, third.Follow(third.ctx, a.peer, false))
	must(t, <-a.order(111111))
	l.from.Store(0)
	a.order(424242)
	third.await("it has the commit", func() bool { return third.orders() == "111111,424242" })
	must(t, a.Kill(a.ctx))
	fork := b.takeOver()
	errant, _ := errors.AsType[*database.Extra](third.Follow(third.ctx, b.peer, false))
	if errant == nil || !third.IsTail(*errant, fork) || a.IsTail(*errant, fork) {
		t.Fatalf("after %s: %v", fork, errant)
	}
	if !strings.Contains(errant.Rows.Reveal(), "@1=424242") || strings.Contains(errant.Error(), "=424242") || !strings.Contains(errant.Detail, "1 transaction, with changes in shop.orders;") {
		t.Errorf("everybody reads %q, and root %q", errant, errant.Rows.Reveal())
	}

	var stream bytes.Buffer
	must(t, b.Send(b.ctx, &stream))
	must(t, third.Renew(third.ctx, &stream, *errant, fork))
	must(t, third.Follow(third.ctx, b.peer, false))
	third.has("111111")
	saved, _ := filepath.Glob(third.files.keptPath("*.binlog"))
	out, err := exec.Command("mysqlbinlog", append([]string{"--no-defaults", "--verbose"}, saved...)...).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "@1=424242") || strings.Contains(string(out), "@1=111111") {
		t.Errorf("kept in %v: %v\n%s", saved, err, out)
	}
	if status := fmt.Sprint(third.look().Problems); !strings.Contains(status, ".binlog") || !strings.Contains(status, "old data") {
		t.Error(status)
	}
}

// A former primary that is promoted again gives the numbers of its truncated commits to others. A third
// member that has the truncated ones would skip those.
func TestAReusedGTIDIsErrant(t *testing.T) {
	tier.Long(t)
	a, b, l := newPair(t, "")
	third := newServer(t, "")
	must(t, third.Follow(third.ctx, a.peer, false))
	must(t, <-a.order(1))
	l.from.Store(0)
	a.order(2)
	third.await("it has the commit", func() bool { return third.orders() == "1,2" })
	third.do("STOP REPLICA")
	must(t, a.Kill(a.ctx))
	failover := b.takeOver()
	must(t, a.Trim(a.ctx, failover))
	a.start()
	b.pairWith(a)
	must(t, b.Close(b.ctx, true))
	back := a.takeOver()
	must(t, <-a.order(3))

	follow := func(promotions ...string) *database.Extra {
		third.Expect(database.Expected{Promotions: promotions})
		errant, _ := errors.AsType[*database.Extra](third.Follow(third.ctx, a.peer, false))
		return errant
	}
	if errant := follow(back, failover); errant == nil || !third.IsTail(*errant, failover) {
		t.Fatalf("after %s and %s: %v", failover, back, errant)
	}
	third.do("SET GLOBAL super_read_only = OFF", "CREATE DATABASE by_hand", "SET GLOBAL super_read_only = ON")
	if errant := follow(back, failover); errant == nil || third.IsTail(*errant, failover) {
		t.Errorf("with a write of its own: %v", errant)
	}

	// No promotion counts that the primary's own GTIDs don't have, as after their reset.
	uuid, _ := a.files.uuid()
	b.Expect(database.Expected{Promotions: []string{uuid + ":1,11111111-1111-1111-1111-111111111111:1-9"}})
	must(t, b.Follow(b.ctx, a.peer, false))
}
