package control

import (
	"encoding/json"
	"net/netip"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/lag"
	"github.com/solevip/solevip/database/proof"
)

func TestUnknownLagIsNotZero(t *testing.T) {
	address := netip.MustParseAddrPort("10.0.0.1:5432")
	primary := proof.Facts{
		Up: true, Writable: true, Data: "d", Applied: 50,
		Replication: &proof.Replication{Position: lag.Position{At: lag.Offset{Byte: 900}}},
	}
	for name, row := range map[string]struct {
		change func(*dbstate.Member, *dbstate.State, *Reading)
		want   string
	}{
		"caught up": {func(*dbstate.Member, *dbstate.State, *Reading) {}, "[0,0]"},
		"the position was not read": {func(_ *dbstate.Member, s *dbstate.State, _ *Reading) {
			s.Log = nil
		}, "[null,null]"},
		"the primary's report is stale": {func(m *dbstate.Member, _ *dbstate.State, _ *Reading) { m.Fresh = false }, "[null,null]"},
		"another source":                {func(_ *dbstate.Member, s *dbstate.State, _ *Reading) { s.Source = netip.AddrPort{} }, "[null,null]"},
		"just disconnected":             {func(_ *dbstate.Member, s *dbstate.State, _ *Reading) { s.Connected = false }, "[null,null]"},
		"the primary is an older release": {func(m *dbstate.Member, _ *dbstate.State, _ *Reading) {
			m.Report.Facts = proof.Facts{Up: true, Writable: true}.String()
		}, "[0,null]"},
		"disconnected for a while": {func(_ *dbstate.Member, s *dbstate.State, r *Reading) {
			s.Connected, s.Lag, s.Log.At.Byte, r.Applied.Number = false, -1, 100, 20
		}, "[30000,800]"},
	} {
		m := dbstate.Member{Peer: dbstate.Peer{Node: "a", Address: address}, Fresh: true, Report: arbiter.Served{Facts: primary.String()}}
		s := dbstate.State{
			Up: true, Source: address, Connected: true, Log: &lag.Position{At: lag.Offset{Byte: 900}},
		}
		r := Reading{Applied: dbstate.Heartbeat{Data: "d", Number: 50}}
		row.change(&m, &s, &r)
		view := ledgerView{Self: "b", Data: arbiter.Data{Primary: "a"}, Members: []dbstate.Member{m}}
		is := view.measureReplication(s,
			r)
		if got, _ := json.Marshal([]any{is.LagMS, is.LagBytes}); string(got) != row.want {
			t.Errorf("%s: %s, want %s", name, got, row.want)
		}
	}
}

func TestAPositionWaitsForTheNextLeaseRenewalAndExpires(t *testing.T) {
	now := time.Minute
	var m Machine
	m.server.checkedAt = now
	before := m.Served(now, "", false)
	m.server.replication = proof.Replication{Position: lag.Position{LSN: "0/5000"}, LagBytes: new(uint64(7))}
	if after := m.Served(now, "", false); after.Facts == before.Facts || after.Gist != before.Gist {
		t.Errorf("before: %+v\nafter: %+v", before, after)
	}
	now += 2 * maxCheckAge
	if f, _ := proof.Parse(m.Served(now, "", false).Facts); !f.Replication.Stale || f.Replication.LSN != "" || f.Replication.LagBytes != nil {
		t.Errorf("an old position is still reported: %v", f)
	}
}
