package account

import (
	"context"
	"net/netip"
	"slices"
	"testing"

	"github.com/solevip/solevip/database/dbstate"
)

func TestALaterDaemonKnowsAStandbysAddress(t *testing.T) {
	standby := dbstate.Peer{Node: "db2", Address: netip.MustParseAddrPort("10.0.0.2:3306")}
	o, data := &Options{Self: "db1", Members: []dbstate.Peer{standby}}, t.TempDir()
	o.Exchange = func(context.Context, string, Message) (Message, error) { return Message{}, nil }
	nat := netip.MustParseAddr("10.0.0.9")
	if err := Open(o, data).NoteSources("db2", nat); err != nil {
		t.Fatal(err)
	}
	if got := Open(o, data).AddressesOf(standby); !slices.Contains(got, nat) {
		t.Errorf("db2 has the addresses %v", got)
	}
}
