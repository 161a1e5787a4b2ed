package vrrp_test

import (
	"fmt"
	"log"
	"net/netip"
	"time"

	"github.com/solevip/solevip/vrrp"
)

// This example runs a backup router in simulated time. It takes over when the active router falls
// silent, and gives the address back when that router returns.
func ExampleMachine() {
	virtual := []netip.Addr{netip.MustParseAddr("192.0.2.100")}
	machine := vrrp.NewMachine(vrrp.Config{
		VRID: 50, Priority: 100, Address: netip.MustParseAddr("192.0.2.12"), Addresses: virtual,
	})

	var step func(now time.Duration, event vrrp.Event)
	step = func(now time.Duration, event vrrp.Event) {
		for _, action := range machine.Step(now, event) {
			switch action := action.(type) {
			case vrrp.Want:
				fmt.Printf("%.1fs: add the address\n", now.Seconds())
				step(now, vrrp.Granted{})
			case vrrp.Unwant:
				fmt.Printf("%.1fs: remove the address\n", now.Seconds())
				step(now, vrrp.Revoked{})
			case vrrp.Send:
				advert := machine.Advert(action.Priority) // package vrrp/conn can send it
				fmt.Printf("%.1fs: advertise priority %d\n", now.Seconds(), advert.Priority)
			}
		}
	}
	fromPeer := vrrp.Heard{
		Advert: vrrp.Advert{Version: vrrp.V3, VRID: 50, Priority: 200, Interval: time.Second, Addresses: virtual},
		From:   netip.MustParseAddr("192.0.2.11"),
		To:     netip.MustParseAddr("224.0.0.18"),
	}

	step(0, vrrp.Started{})
	step(time.Second, fromPeer)
	fmt.Println("state:", machine.State())

	// The peer is silent for five seconds. A real program sets a timer for the time from Wake.
	for at, ok := machine.Wake(); ok && at < 6*time.Second; at, ok = machine.Wake() {
		step(at, vrrp.Ticked{})
	}
	fmt.Println("state:", machine.State())

	step(6*time.Second, fromPeer)
	fmt.Println("state:", machine.State())

	// Output:
	// state: backup
	// 4.6s: add the address
	// 4.6s: advertise priority 100
	// 5.6s: advertise priority 100
	// state: active
	// 6.0s: remove the address
	// state: backup
}

// This example encodes an advertisement, and decodes it again. Both calls need the packet's IP
// addresses, because the checksum covers them.
func ExampleParse() {
	from, to := netip.MustParseAddr("192.0.2.11"), netip.MustParseAddr("224.0.0.18")
	packet, err := vrrp.Advert{
		Version: vrrp.V3, VRID: 50, Priority: 200, Interval: time.Second,
		Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.100")},
	}.Marshal(from, to)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("% x\n", packet)

	advert, err := vrrp.Parse(packet, from, to)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(advert.VRID, advert.Priority, advert.Interval, advert.Addresses)

	// Output:
	// 31 32 c8 01 00 64 a1 68 c0 00 02 64
	// 50 200 1s [192.0.2.100]
}
