package portfilter

import (
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/nstest"
)

const port = 3306

var addresses = []string{"127.0.0.1", "10.99.0.1", "10.99.0.2", "::1", "fd99::1", "fd99::2", "fd99:1::1"}

func enter(t *testing.T) {
	nstest.Enter(t)
	nstest.Run(t, `ip addr add 10.99.0.2/24 dev wire
		ip addr add fd99::2/64 dev wire nodad; ip addr add fd99:1::1/64 dev wire nodad`)
}

func listen(t *testing.T, network string) net.Listener {
	var c net.ListenConfig
	c.SetMultipathTCP(false) // like the servers
	return nstest.Open(t, func() (net.Listener, error) { return c.Listen(t.Context(), network, ":3306") })
}

// expectOpen waits long only for the connections that must succeed.
func expectOpen(t *testing.T, want string) {
	t.Helper()
	for _, a := range addresses {
		open, patience := strings.Contains(" "+want+" ", " "+a+" "), 50*time.Millisecond
		if open {
			patience = time.Minute
		}
		c, err := net.DialTimeout("tcp", net.JoinHostPort(a, "3306"), patience)
		if err == nil {
			c.Close()
		}
		if open != (err == nil) {
			t.Errorf("connection to %s: %v; want only %s open", a, err, want)
		}
	}
}

func prefixes(text string) (all []netip.Prefix) {
	for p := range strings.FieldsSeq(text) {
		all = append(all, netip.MustParsePrefix(p))
	}
	return all
}

var policies = []struct{ allowed, open string }{
	{"127.0.0.0/8 10.99.0.1/32 ::1/128 fd99::1/128", "127.0.0.1 10.99.0.1 ::1 fd99::1"},
	{"0.0.0.0/0 fd99::2/128", "127.0.0.1 10.99.0.1 10.99.0.2 fd99::2"},
	{"::/0", "::1 fd99::1 fd99::2 fd99:1::1"},
	{"", ""},
	{"0.0.0.0/0 ::/0", strings.Join(addresses, " ")},
}

func TestAFilterOnTheSocketNeedsNoFirewall(t *testing.T) {
	for _, networks := range []string{"tcp", "tcp4 tcp6"} { // MySQL has one socket, the others have two
		t.Run(networks, func(t *testing.T) {
			enter(t)
			for network := range strings.FieldsSeq(networks) {
				listen(t, network)
			}
			sockets := nstest.Must(Listeners(port))
			if last := sockets[len(sockets)-1]; last.DualStack != (networks == "tcp") {
				t.Errorf("sockets: %+v", sockets)
			}
			for _, p := range policies {
				nstest.Check(t, Attach(sockets, prefixes(p.allowed)))
				expectOpen(t, p.open)
			}
		})
	}
}

func TestAFilterEndsNoConnection(t *testing.T) {
	enter(t)
	l := listen(t, "tcp")
	client := nstest.Open(t, func() (net.Conn, error) { return net.Dial("tcp", "10.99.0.2:3306") })
	server := nstest.Open(t, l.Accept)
	if got := nstest.Must(InUse(port)); len(got) != 1 || got[0].String() != "10.99.0.2" {
		t.Errorf("in use: %v", got)
	}
	nstest.Check(t, Attach(nstest.Must(Listeners(port)), nil))
	nstest.Must(client.Write([]byte{1}))
	nstest.Check(t, server.SetDeadline(time.Now().Add(time.Minute)))
	nstest.Must(server.Read(make([]byte, 1)))
}

func TestTheTableCoversASocketWithoutAFilter(t *testing.T) {
	enter(t)
	listen(t, "tcp")
	table := Table{"listen_solevip_my-orders.1"}
	for _, p := range policies {
		nstest.Check(t, table.Install([]uint16{port + 1, port}, prefixes(p.allowed)))
		expectOpen(t, p.open)
	}
	nstest.Check(t, table.Install([]uint16{port}, prefixes(policies[0].allowed)))
	nstest.Run(t, `saved=$(nft list ruleset); nft flush ruleset; echo "$saved" | nft -f -`)
	expectOpen(t, policies[0].open)
	for _, want := range []bool{true, false} {
		if exists := nstest.Must(table.Exists()); exists != want {
			t.Errorf("exists is %t", exists)
		}
		nstest.Check(t, table.Remove())
	}
	expectOpen(t, strings.Join(addresses, " "))
}
