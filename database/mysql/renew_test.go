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
	errant, _ := errors.AsType[*database.Errant](third.Follow(third.ctx, b.peer, false))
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
	if status := fmt.Sprint(third.check().Problems); !strings.Contains(status, ".binlog") || !strings.Contains(status, "old data") {
		t.Error(status)
	}
}
