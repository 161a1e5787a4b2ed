package daemon

import (
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
)

func TestReadersGoToThePartner(t *testing.T) {
	for name, row := range map[string]struct {
		data    arbiter.Data
		silent  bool   // the partner
		standby string // of the partner
		want    map[string]string
	}{
		"nobody said": {want: map[string]string{"db1": "nobody said yet which node has the data of orders", "db2": "nobody said yet which node has the data of orders"}},
		"paired":      {data: arbiter.Data{Writer: "db1", Partner: "db2"}, want: map[string]string{"db1": "db2 serves the readers of orders", "db2": ""}},
		"alone":       {data: arbiter.Data{Writer: "db1"}, want: map[string]string{"db1": "", "db2": "db1 serves the readers of orders"}},
		"its partner is on standby": {data: arbiter.Data{Writer: "db1", Partner: "db2"}, standby: "ann: new disks",
			want: map[string]string{"db1": "", "db2": "db1 serves the readers of orders"}},
		"its partner is silent": {data: arbiter.Data{Writer: "db1", Partner: "db2"}, silent: true,
			want: map[string]string{"db1": "", "db2": "db1 serves the readers of orders"}},
	} {
		for node, want := range row.want {
			record := arbiter.Record{Index: 1, Groups: map[string]arbiter.Group{"orders": {Data: row.data}}, Nodes: map[string]arbiter.Node{"db2": {Boot: arbiter.Boot{Node: "db2"}, Standby: row.standby}}}
			now := time.Hour
			l := ledger{pulses: claim.Pulses{}, ttl: time.Second, margin: 100 * time.Millisecond}
			seen := now
			if row.silent {
				seen = now - time.Minute
			}
			l.learn(seen, record)
			v := &view{now: now, o: &Options{Node: node}, ledger: l}
			if got := v.elsewhereRead(&group{o: Group{Name: "readers", Reads: "orders"}}); got != want {
				t.Errorf("%s, on %s: %q, want %q", name, node, got, want)
			}
		}
	}
}
