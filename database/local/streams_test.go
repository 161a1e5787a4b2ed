package local

import (
	"net"
	"strconv"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
)

func TestStreamsListsOnlyTheReplicas(t *testing.T) {
	need.NetNamespaces(t) // sandboxes without them have no socket diagnosis either
	// The second server has IPv6 sockets, which carry IPv4 connections.
	for _, network := range []string{"tcp4", "tcp"} {
		server, err := net.Listen(network, ":0")
		if err != nil {
			t.Fatal(err)
		}
		defer server.Close()
		portOf := func(a net.Addr) string { return strconv.Itoa(a.(*net.TCPAddr).Port) }
		var peers []string
		for range 3 {
			client, err := net.Dial("tcp4", "127.0.0.1:"+portOf(server.Addr()))
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			session, err := server.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer session.Close()
			peers = append(peers, portOf(client.LocalAddr()))
		}
		got, err := Streams(portOf(server.Addr()), []string{peers[1], "-1", "0", "", peers[1]})
		if err != nil || len(got) != 1 || got[0].To.String() != "127.0.0.1:"+peers[1] {
			t.Errorf("%s: got %v, %v; want only the connection to port %s", network, got, err, peers[1])
		}
	}
}
