package neighbour

import (
	"bytes"
	"net"
	"net/netip"
	"testing"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ndp"

	"github.com/solevip/solevip/test/kit/nstest"
)

var (
	vip4    = netip.MustParseAddr("10.99.0.100")
	vip6    = netip.MustParseAddr("fd99::100")
	client4 = netip.MustParseAddr("10.99.0.2")
)

func TestReadAdvertisement(t *testing.T) {
	mac := net.HardwareAddr{2, 0, 0, 0, 0, 1}
	at := func(d ndp.Direction) []ndp.Option {
		return []ndp.Option{&ndp.LinkLayerAddress{Direction: d, Addr: mac}}
	}
	for name, tt := range map[string]struct {
		m    ndp.Message
		want bool
	}{
		"a holder":               {&ndp.NeighborAdvertisement{Override: true, TargetAddress: vip6, Options: at(ndp.Target)}, true},
		"a proxy":                {&ndp.NeighborAdvertisement{TargetAddress: vip6, Options: at(ndp.Target)}, false},
		"nobody knows where":     {&ndp.NeighborAdvertisement{Override: true, TargetAddress: vip6}, false},
		"where the sender is":    {&ndp.NeighborAdvertisement{Override: true, TargetAddress: vip6, Options: at(ndp.Source)}, false},
		"a question, no message": {&ndp.NeighborSolicitation{TargetAddress: vip6, Options: at(ndp.Source)}, false},
	} {
		t.Run(name, func(t *testing.T) {
			addr, _, ok := readAdvertisement(nstest.Must(ndp.MarshalMessage(tt.m)))
			if ok != tt.want || ok && addr != vip6 {
				t.Errorf("%v %v", addr, ok)
			}
		})
	}
}

// A packet that was accepted must mean the same after it is written and read again.
func FuzzReadARP(f *testing.F) {
	f.Add(nstest.Must(nstest.Must(arp.NewPacket(arp.OperationReply, broadcastMAC, vip4, zeroMAC, client4)).MarshalBinary()))
	f.Add([]byte{0, 1, 8, 0, 6, 16, 0, 2})
	f.Fuzz(func(t *testing.T, packet []byte) {
		addr, mac, ok := readARP(packet)
		if !ok {
			return
		}
		again, m, ok := readARP(nstest.Must(nstest.Must(arp.NewPacket(arp.OperationReply, mac, addr, mac, addr)).MarshalBinary()))
		if !ok || again != addr || !bytes.Equal(m, mac) {
			t.Errorf("%v at %v became %v at %v", addr, mac, again, m)
		}
	})
}

func FuzzReadAdvertisement(f *testing.F) {
	f.Add(nstest.Must(ndp.MarshalMessage(&ndp.NeighborAdvertisement{
		Override: true, TargetAddress: vip6, Options: []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Target, Addr: zeroMAC}},
	})))
	f.Fuzz(func(t *testing.T, message []byte) {
		addr, mac, ok := readAdvertisement(message)
		if !ok {
			return
		}
		again, m, ok := readAdvertisement(nstest.Must(ndp.MarshalMessage(&ndp.NeighborAdvertisement{
			Override: true, TargetAddress: addr, Options: []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Target, Addr: mac}},
		})))
		if !ok || again != addr || !bytes.Equal(m, mac) {
			t.Errorf("%v at %v became %v at %v", addr, mac, again, m)
		}
	})
}
