package sysctl

import (
	"testing"

	"github.com/solevip/solevip/test/kit/nstest"
)

func TestTheNextProcessRestoresOnlyWhatWasRaised(t *testing.T) {
	nstest.Enter(t)
	const cd = "cd /proc/sys/net/ipv4/conf/wire; "
	expect := func(when, want string) {
		t.Helper()
		if got := nstest.Run(t, cd+"echo $(cat arp_ignore arp_announce)"); got != want {
			t.Errorf("%s: %s, want %s", when, got, want)
		}
	}
	nstest.Run(t, cd+"echo 2 >arp_ignore; echo 1 >arp_announce")
	first, next := nstest.Open(t, Open), nstest.Open(t, Open)
	nstest.Check(t, first.SaveOriginals("wire"))
	nstest.Check(t, first.ConfigureVirtualMAC("peer", "wire"))
	expect("configured", "2 2")
	if got := first.Originals("wire"); got != " arp_announce=1" {
		t.Errorf("the originals are %q", got)
	}
	next.AdoptOriginals("wire", first.Originals("wire"))
	nstest.Check(t, next.Restore(map[string]bool{"wire": true}))
	expect("kept", "2 2")
	nstest.Check(t, next.Restore(nil))
	expect("restored", "2 1")
}
