package mariadb

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestWhoKeepsTheDefaultServerID(t *testing.T) {
	for name, c := range map[string]struct {
		plan          Plan
		logs, written string
		keeps         bool
	}{
		"a primary with a log":    {plan: Plan{Data: true}, logs: "ON", keeps: true},
		"that one as a replica":   {logs: "ON", written: "1", keeps: true},
		"a primary without a log": {plan: Plan{Data: true}, logs: "OFF"},
		"the second server":       {logs: "ON"},
		"a clone of the primary":  {plan: Plan{Replaced: true}, logs: "ON", written: "1"},
		"a plan with an id":       {plan: Plan{Data: true, ID: 7}, logs: "ON"},
	} {
		f := facts{set: map[string]string{"server_id": "1", "log_bin": c.logs}}
		got := wanted(c.plan, f, settingsText{values: map[string]string{"server_id": c.written}})[0]
		if got.name != "server_id" || (got.value == "1") != c.keeps {
			t.Errorf("%s gets %s = %s", name, got.name, got.value)
		}
	}
}

func TestConnectionsThatAreOlderThanTheServerID(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a, b := newNode(t, "a", 1), newNode(t, "b", 2)
	must(t, a.Start(a.ctx(), database.Primary))
	must(t, a.Promote(a.ctx(), false))
	must(t, b.Start(b.ctx(), database.Replica))
	a.heartbeat(1)
	older := make([]*session, 4)
	for i := range older {
		var err error
		older[i], err = a.session(a.ctx())
		must(t, err)
	}
	for _, c := range older {
		c.Close()
	}
	a.do("SET GLOBAL server_id = 11", "SET SESSION server_id = 1") // as if from another connection

	if at := a.heartbeat(2); !strings.HasPrefix(at, "0-11-") {
		t.Errorf("the heartbeat is logged as %s", at)
	}
	a.do("SET SESSION server_id = 1")
	must(t, b.Follow(b.ctx(), a.peer, true))
	must(t, a.EnableSync(a.ctx(), b.peer))
	if at := a.get("SELECT @@gtid_binlog_pos"); !strings.HasPrefix(at, "0-11-") {
		t.Errorf("the write of the pairing is logged as %s", at)
	}
}
