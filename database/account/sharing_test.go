package account

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
)

func TestMembersBehindOneAddressAreNamed(t *testing.T) {
	var members []database.Peer
	for _, n := range []string{"1", "2", "3"} {
		at := netip.MustParseAddrPort("10.0.0." + n + ":3306")
		members = append(members, database.Peer{Node: "db" + n, Address: at})
	}
	s, nat := Open(&Options{Self: "db1", Members: members}, t.TempDir()), netip.MustParseAddr("10.0.0.9")
	for _, step := range []struct{ node, want string }{{"db2", ""}, {"db3", "db2, db3 all connect from 10.0.0.9"}} {
		if _, err := s.Admit(step.node, nat, Message{From: s.member(step.node).Address.Addr()}, func() {}); err != nil {
			t.Fatal(err)
		}
		if got := s.DescribeSharing(nat); (got == "") != (step.want == "") || !strings.HasPrefix(got, step.want) {
			t.Errorf("after %s: %q", step.node, got)
		}
	}
}
