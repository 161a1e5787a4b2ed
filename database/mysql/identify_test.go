package mysql

import (
	"net/netip"
	"testing"

	"github.com/solevip/solevip/database/dbstate"
)

func TestClassify(t *testing.T) {
	standby := dbstate.Peer{Node: "db2", Address: netip.MustParseAddrPort("10.0.0.2:3306")}
	from := func(uuid, host, address string) acknowledger {
		at, _ := netip.ParseAddr(address)
		return acknowledger{identity: identity{uuid, host}, at: at}
	}
	own := from("u", "db2", "10.0.0.2")
	for _, row := range []struct {
		name               string
		known              identity
		acks               []acknowledger
		answering, foreign int
	}{
		{"not asked yet, at its address", identity{}, []acknowledger{own}, 1, 0},
		{"not asked yet, two at its address", identity{}, []acknowledger{own, from("v", "db2", "10.0.0.2")}, 0, 2},
		{"another replica on its machine", own.identity, []acknowledger{own, from("v", "db2", "10.0.0.2")}, 1, 1},
		{"only that other one", own.identity, []acknowledger{from("v", "db2", "10.0.0.2")}, 0, 1},
		{"its copy elsewhere", own.identity, []acknowledger{from("u", "backup", "10.0.0.9")}, 0, 1},
		{"its name has left the host cache", own.identity, []acknowledger{from("u", "db2", "")}, 1, 0},
		{"from its second address", identity{"u", "10.1.0.2"}, []acknowledger{from("u", "10.1.0.2", "10.1.0.2")}, 1, 0},
		{"a program without a UUID", identity{}, []acknowledger{from("", "db2", "10.0.0.2")}, 0, 1},
	} {
		var r replicas
		r.learn(standby, row.known)
		got := r.classify(row.acks, []dbstate.Peer{standby})
		if len(got.answering) != row.answering || len(got.foreign) != row.foreign || row.answering > 0 && got.answering[0] != standby.Address.Addr() {
			t.Errorf("%s: %+v", row.name, got)
		}
	}
}
