package status

import (
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

func TestServerStateOfAReplica(t *testing.T) {
	for want, facts := range map[api.DatabaseState]proof.Facts{
		api.DatabaseStreaming:     {Up: true, Source: "db1", Receiving: true, Applying: true},
		api.DatabaseNotReplaying:  {Up: true, Source: "db1", Receiving: true},
		api.DatabaseDisconnected:  {Up: true, Source: "db3", Receiving: true, Applying: true},
		api.DatabaseDiverged:      {Up: true, Errant: true},
		api.DatabaseWritable:      {Up: true, Writable: true},
		api.DatabaseNotSetUp:      {Up: true, NotSetUp: true},
		api.DatabaseRebuilding:    {Errant: true, Replication: &proof.Replication{Rebuilding: true}},
		api.DatabaseStarting:      {Runs: true, Replication: &proof.Replication{Starting: true}},
		api.DatabaseUnknown:       {Up: true, Replication: &proof.Replication{Stale: true}},
		api.DatabaseStopped:       {Stopped: true},
		api.DatabaseRefusing:      {Up: true, Logins: proof.Logins{Code: problem.RefusesEverybody}},
		api.DatabaseLoginRefused:  {Runs: true, LockedOut: true},
		api.DatabaseNotResponding: {Runs: true},
		api.DatabaseDown:          {},
	} {
		n, s := api.DatabaseNode{Node: "db2", Role: api.RoleReplica, Up: facts.Up}, proof.Side{Facts: facts, Reports: true}
		if got := serverState(n, s, true, "db1"); got != want {
			t.Errorf("%s, want %s", got, want)
		}
		if got := serverState(n, s, false, "db1"); got != api.DatabaseUnknown {
			t.Errorf("a stale report gives %s", got)
		}
	}
}

func TestASpareNeedsAFreshReportOfItsOwn(t *testing.T) {
	up := proof.Facts{Up: true}
	for name, tt := range map[string]struct {
		primary proof.Facts
		replica proof.Side
		want    string
	}{
		"it replicates":         {proof.Facts{Spare: "db3"}, proof.Side{Facts: up, Fresh: true}, "db3"},
		"its machine is silent": {proof.Facts{Spare: "db3"}, proof.Side{Facts: up}, ""},
		"its server is down":    {proof.Facts{Spare: "db3"}, proof.Side{Fresh: true}, ""},
		"it is being added":     {proof.Facts{Nominee: "db3"}, proof.Side{}, "db3"},
	} {
		if got := spare(proof.Side{Facts: tt.primary}, tt.replica); got != tt.want {
			t.Errorf("%s: the spare is %q, want %q", name, got, tt.want)
		}
	}
}
