package ipvs

import (
	"net/netip"
	"testing"
	"time"

	lib "github.com/cloudflare/ipvs"

	"github.com/solevip/solevip/daemon/balance"
)

// What reads back differently would be "repaired" for ever.
func TestSettingsReadBackAsWritten(t *testing.T) {
	four, six := netip.MustParseAddrPort("192.0.2.1:80"), netip.MustParseAddrPort("[2001:db8::1]:0")
	for key, want := range map[balance.Key]balance.Scheduling{
		{Protocol: "udp", Address: four}:             {Scheduler: "rr", OnePacket: true},
		{Protocol: "sctp", Address: six, IPv6: true}: {Persistence: time.Minute, HostBits: 64},
		{Mark: 7}:             {Persistence: time.Second, HostBits: 8, Flags: [3]bool{true, false, true}},
		{Mark: 7, IPv6: true}: {},
	} {
		s := service(key, want)
		s.Flags |= lib.ServiceHashed // the kernel adds it
		if keyOf(s) != key || schedulingOf(s) != want {
			t.Errorf("%v %+v became %v %+v", key, want, keyOf(s), schedulingOf(s))
		}
	}
	for _, want := range []balance.Destination{
		{Address: four, Forwarding: balance.Forwarding{Method: balance.NAT}, Weight: 1, Max: 3, Resume: 2},
		{Address: six, Forwarding: balance.Forwarding{Method: balance.Tunnel, Encapsulation: "gue", Port: 6080, Checksum: "remote"}},
	} {
		if got := entryOf(lib.DestinationExtended{Destination: destination(want)}).Destination; got != want {
			t.Errorf("%+v became %+v", want, got)
		}
	}
}
