package page

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
)

func TestThePageHasTheMemberTable(t *testing.T) {
	at := api.Replication{GTID: "3e11fa47-71ca-11e1-9e33-c80aa9429562:1-77", LagMS: new(int64(4200)), LagBytes: new(uint64(3 << 20))}
	g := api.Group{
		Name: "orders", Candidates: []api.Candidate{{Node: "db2", CanTakeOver: true}},
		Database: &api.Database{Primary: "db1", Standby: "db2", Nodes: []api.DatabaseNode{{Node: "db2", Address: "[fd00::2]:3306", State: api.DatabaseStreaming, Replication: at}}},
	}
	const want = "<th>LAG<th>GTID<th>CAN TAKE OVER\n<tr><td>db2<td>fd00::2<td>sync standby<td>streaming<td>4 s, 3.0 MB<td>3e11fa47…:1-77<td>yes\n"
	if got := string(render(newView(api.Status{Groups: []api.Group{g}}, three))); !strings.Contains(got, want) {
		t.Error(got)
	}
}
