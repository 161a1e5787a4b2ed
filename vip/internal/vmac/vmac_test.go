package vmac

import (
	"errors"
	"maps"
	"net"
	"slices"
	"testing"

	"github.com/solevip/solevip/test/kit/nstest"
	"github.com/solevip/solevip/vip/internal/rtnl"
	"github.com/solevip/solevip/vip/internal/sysctl"
)

func TestOnlyTheClustersOwnLinksAreReplacedOrRemoved(t *testing.T) {
	nstest.Enter(t)
	conn, settings := nstest.Open(t, rtnl.Dial), nstest.Open(t, sysctl.Open)
	link := func(name string, id byte) Link { return Link{name, "wire", net.HardwareAddr{2, 0, 0, 0, 0, id}} }
	expect := func(want ...string) {
		t.Helper()
		links, _ := conn.Find("kept", "stale", "theirs")
		if got := slices.Sorted(maps.Keys(links)); !slices.Equal(got, want) {
			t.Errorf("the links are %v, want %v", got, want)
		}
	}
	m := New(conn, settings, "ours", []Link{link("kept", 1)})
	nstest.Check(t, errors.Join(m.Ensure(link("kept", 1)), m.Ensure(link("stale", 2))))
	nstest.Check(t, New(conn, settings, "other", nil).Ensure(link("theirs", 3)))

	nstest.Check(t, m.Ensure(link("kept", 4)))
	if got := nstest.Must(conn.Find("kept"))["kept"]; got.MAC[5] != 4 || !got.Up {
		t.Errorf("after a change of MAC: %+v", got)
	}
	if err := m.Ensure(link("theirs", 5)); err == nil || InterfaceMissing(err) {
		t.Errorf("another cluster's link: %v", err)
	}
	if err := m.Ensure(Link{Name: "late", Parent: "missing"}); !InterfaceMissing(err) {
		t.Errorf("a missing parent: %v", err)
	}
	nstest.Check(t, m.Sweep())
	expect("kept", "theirs")
	nstest.Check(t, m.RemoveAll())
	expect("theirs")
}
