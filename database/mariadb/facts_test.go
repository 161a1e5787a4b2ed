package mariadb

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/test/kit/tier"
)

// TestVariablesByName are those of the server's list, also after they have changed.
func TestVariablesByName(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	compare := func(n *node) {
		t.Helper()
		c, err := n.session(n.ctx())
		must(t, err)
		defer c.Close()
		listed, err := c.Pairs(n.ctx(), listVariables)
		must(t, err)
		f, err := c.variables(n.ctx())
		must(t, err)
		for _, set := range []map[string]string{listed, f.set} { // a fraction, which the list pads with zeros
			days, err := strconv.ParseFloat(set["expire_logs_days"], 64)
			must(t, err)
			set["expire_logs_days"] = fmt.Sprint(days)
		}
		if diff := cmp.Diff(listed, f.set); diff != "" {
			t.Errorf("-listed +by name:\n%s", diff)
		}
	}
	must(t, a.Demote(a.ctx(), true)) // so that nothing writes between two readings
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	compare(a)
	compare(b)

	b.do("STOP SLAVE", "SET GLOBAL replicate_ignore_db = 'one,two'", "SET GLOBAL read_only = OFF", "SET GLOBAL sync_binlog = 0",
		"SET GLOBAL gtid_strict_mode = OFF", "SET GLOBAL slave_exec_mode = IDEMPOTENT", "SET GLOBAL expire_logs_days = 1.5")
	compare(b)

	t.Log("the list is from a release with another variable")
	b.probe.db.variables.Store(newVariableList(b.host.Find(), map[string]string{"no_such_variable": "ON"}))
	compare(b)
}

// TestSwitchingSemiSyncIsNoTimeout checks the server while solevip adds and drops a standby.
func TestSwitchingSemiSyncIsNoTimeout(t *testing.T) {
	tier.Lab(t)
	a, _ := newPair(t)
	done := make(chan error, 1)
	for i := range 200 {
		go func() { done <- a.probe.db.setSemiSync(a.ctx(), i%2 == 1) }()
		for switched := false; !switched; switched = len(done) > 0 {
			f, err := a.probe.db.readFacts(a.ctx())
			if must(t, err); f.timedOut() {
				t.Errorf("switch %d counts as a timeout", i)
			}
		}
		must(t, <-done)
	}
}
