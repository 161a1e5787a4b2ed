package sockdiag

import (
	"errors"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/need"
)

func TestTrackerSearchesOnlyAfterACloseOrAWhile(t *testing.T) {
	need.NetNamespaces(t) // sandboxes without them have no socket diagnosis either
	must := func(t *testing.T, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, network := range []string{"tcp4", "tcp"} { // the second has IPv6 sockets
		t.Run(network, func(t *testing.T) {
			kernel, err := Dial()
			must(t, err)
			defer kernel.Close()
			server, err := net.Listen(network, ":0")
			must(t, err)
			defer server.Close()
			local, remote := server.Addr().(*net.TCPAddr).Port, 0
			// All clients have the same port, each at its own address.
			connect := func(host byte) (client, session net.Conn) {
				client, err := net.DialTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, host), Port: remote},
					&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: local})
				must(t, err)
				session, err = server.Accept()
				must(t, err)
				t.Cleanup(func() { client.Close(); session.Close() })
				remote = client.LocalAddr().(*net.TCPAddr).Port
				return client, session
			}
			var tracker Tracker
			now := time.Now()
			finds := func(when string, hosts ...byte) []Socket {
				t.Helper()
				all, err := tracker.Between(kernel, now, uint16(local), uint16(remote))
				var got []byte
				for _, s := range all {
					got = append(got, s.Remote.Addr().As4()[3])
				}
				if slices.Sort(got); err != nil || !slices.Equal(got, hosts) {
					t.Fatalf("%s: found the hosts %v, %v; want %v", when, got, err, hosts)
				}
				return all
			}

			client, session := connect(2)
			finds("at first", 2)
			connect(3)
			_, sent := client.Write([]byte{1})
			_, read := session.Read(make([]byte, 1))
			must(t, errors.Join(sent, read))
			if s := finds("without a search", 2)[0]; s.Requests != 1 {
				t.Errorf("the socket has received %d segments, want 1", s.Requests)
			}
			now = now.Add(searchEvery)
			finds("later", 2, 3)

			connect(4)
			must(t, session.(*net.TCPConn).SetLinger(0))
			must(t, session.Close())
			finds("after a close", 3, 4)
		})
	}
}
