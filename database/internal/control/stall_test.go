package control

import (
	"net/netip"
	"testing"

	"github.com/solevip/solevip/database/dbstate"
)

func TestOnlyTheStandbysStreamCounts(t *testing.T) {
	var m Machine
	m.ledger.Data.Standby = "2"
	var streams []dbstate.Stream
	for _, node := range []string{"1", "3", "2"} {
		at := netip.MustParseAddrPort("[fd00::" + node + "]:3306")
		m.ledger.Members = append(m.ledger.Members, dbstate.Member{Peer: dbstate.Peer{Node: node, Address: at}})
		streams = append(streams, dbstate.Stream{To: at})
	}
	if got := m.StreamToStandby(streams); got != streams[2] {
		t.Errorf("among all: %v", got)
	}
	if got := m.StreamToStandby(streams[1:2]); got.To.IsValid() {
		t.Errorf("with only a third member: %v", got)
	}
}
