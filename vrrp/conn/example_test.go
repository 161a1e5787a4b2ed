package conn_test

import (
	"context"
	"fmt"
	"log"
	"net/netip"
	"time"

	"github.com/solevip/solevip/vrrp"
	"github.com/solevip/solevip/vrrp/conn"
)

// This example prints the advertisements on a link for ten seconds. It needs CAP_NET_RAW.
func ExampleConn_Run() {
	c, err := conn.Listen(conn.Options{Interface: "eth0"})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	err = c.Run(ctx, func(h vrrp.Heard) {
		// A router passes h to the vrrp.Machine of this VRID.
		fmt.Printf("%v: VRID %d, priority %d, %v\n", h.From, h.Advert.VRID, h.Advert.Priority, h.Advert.Addresses)
	})
	if err != nil {
		log.Fatal(err)
	}
}

// This example sends one advertisement to a unicast peer. It needs CAP_NET_RAW.
func ExampleConn_Send() {
	virtual := []netip.Addr{netip.MustParseAddr("192.0.2.100")}
	c, err := conn.Listen(conn.Options{
		Interface: "eth0",
		Virtual:   virtual,
		Peers:     []netip.Addr{netip.MustParseAddr("192.0.2.12")}, // leave this out for multicast
	})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	// A router gets the advertisement from vrrp.Machine.Advert, for each vrrp.Send action.
	advert := vrrp.Advert{Version: vrrp.V3, VRID: 50, Priority: 200, Interval: time.Second, Addresses: virtual}
	if err := c.Send(advert); err != nil {
		log.Fatal(err)
	}
}
