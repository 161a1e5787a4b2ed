package proof

import (
	"cmp"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
)

func TestWhyNoReaders(t *testing.T) {
	// Each row says whether db3 keeps the readers, gets them from db2, and gets them from the primary.
	const always, notFromPrimary, onlyKeeps, never = "yyy", "yyn", "ynn", "nnn"
	at := func(applied uint64) func(*Facts) { return func(f *Facts) { f.Applied = applied } }
	for name, row := range map[string]struct {
		replica, primary         func(*Facts)
		noLimit, silent, crashed bool
		unreported               bool
		standby, copies, want    string
	}{
		"caught up":                {want: always},
		"it is the standby":        {standby: "db3", want: always},
		"ahead of an older report": {replica: at(101), want: always},
		"at half the limit":        {replica: at(85), want: always},
		"above half the limit":     {replica: at(84), want: notFromPrimary},
		"at the limit":             {replica: at(70), want: notFromPrimary},
		"above the limit":          {replica: at(69), want: never},
		"no limit":                 {replica: at(1), noLimit: true, want: always},
		"it applied no heartbeat":  {replica: func(f *Facts) { f.Applied, f.Data = 0, "" }, want: never},
		"it has a backup on trial": {copies: "db1=c", noLimit: true, want: never},
		"it has errant writes":     {replica: func(f *Facts) { f.Errant = true }, want: never},
		"it is being stopped":      {replica: func(f *Facts) { f.Leaving = true }, want: never},
		"its server is down":       {replica: func(f *Facts) { *f = Facts{} }, crashed: true, want: never},
		"it misses a check":        {replica: func(f *Facts) { *f = Facts{} }, want: onlyKeeps},
		"its daemon starts":        {unreported: true, want: onlyKeeps},
		"the standby's does":       {unreported: true, standby: "db3", want: notFromPrimary},
		"it restarts its receiver": {replica: func(f *Facts) { f.Receiving = false }, want: always},
		"it has yet to follow": {
			replica: func(f *Facts) { f.Receiving, f.Compared = false, 1 }, want: onlyKeeps,
		},
		"it is cut off for long": {
			replica: func(f *Facts) { f.Receiving, f.Applied, f.Received = false, 80, 80 }, noLimit: true, want: never,
		},
		"it lags, and the primary is silent": {replica: at(1), silent: true, want: onlyKeeps},
		"it lags, and the primary is closed": {
			replica: at(1), primary: func(f *Facts) { f.Writable = false }, want: onlyKeeps,
		},
		"the standby lags, and the primary is silent": {replica: at(1), silent: true, standby: "db3", want: always},
	} {
		node := func(f Facts, change func(*Facts), runID string) arbiter.Node {
			if change != nil {
				change(&f)
			}
			report := arbiter.Served{RunID: runID, Copy: "c", Facts: f.String()}
			return arbiter.Node{Servers: arbiter.Servers(map[string]arbiter.Served{"orders": report})}
		}
		follows := Facts{Up: true, Data: "d", Applied: 99, Received: 99, Receiving: true, Compared: 2}
		nodes := map[string]arbiter.Node{
			"db1": node(Facts{Up: true, Writable: true, Data: "d", Applied: 100}, row.primary, "l"),
			"db2": node(follows, nil, "l"),
			"db3": node(follows, row.replica, map[bool]string{false: "l"}[row.crashed]),
		}
		if row.unreported {
			delete(nodes, "db3")
		}
		data := arbiter.Data{Primary: "db1", Epoch: 2, Standby: cmp.Or(row.standby, "db2"), Copies: row.copies}
		k := Known{
			Record: arbiter.Record{Groups: map[string]arbiter.Group{"orders": {Data: data}}, Nodes: nodes},
			Group:  "orders", Fresh: func(string) bool { return true }, Alive: func(string) bool { return !row.silent },
		}
		limit := map[bool]time.Duration{false: 30 * time.Second}[row.noLimit]
		for i, holder := range []string{"db3", "db2", "db1"} {
			if why := k.WhyNoReaders("db3", holder, limit); (why == "") != (row.want[i] == 'y') {
				t.Errorf("%s, with the readers on %s: %q", name, holder, why)
			}
		}
	}
}
