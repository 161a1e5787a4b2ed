package recipes_test

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// The router is on the members' switch. The client has a cable to the router, and no other.
var router, farClient = lab.RealServers[0], lab.RealServers[1]

// routerConf keeps the default hold time of BGP, so only BFD notices a cut in time.
const routerConf = `log "/srv/bird.log" all;
debug protocols { events };
protocol device {}
protocol kernel { ipv4 { export all; }; }
protocol bfd { interface "eth0" { interval 300 ms; multiplier 3; }; }
template bgp servers { local as 65000; bfd on; error wait time 1, 10; ipv4 { import all; export none; }; }
protocol bgp db1 from servers { neighbor %s as 65001; }
protocol bgp db2 from servers { neighbor %s as 65001; }
`

// narrowLAN shrinks the network to a /27, so that the VIP is outside it. The judge stays a neighbour.
const narrowLAN = `ip address flush dev eth0 scope global
ip address add %s/27 dev eth0
ip route add 10.77.0.100 dev eth0
`

func TestBGPWithBIRDAndBFD(t *testing.T) {
	tier.Long(t)
	s := newBGPSite(t)
	s.must(s.Up())
	first := s.awaitReady()
	second := lab.Other(first)
	s.routedTo(first)

	t.Log("a switchover")
	s.await("solevip switches over", func() error {
		_, err := s.sh(first, command("switchover shop --to "+second))
		return err
	})
	s.routedTo(second)
	holder := s.awaitReady()

	t.Log("the holder's cable is cut behind the switch, so that no link goes down")
	s.must(s.Cut(s.FromAll(holder)...))
	s.routedTo(lab.Other(holder))
	s.must(s.prints(router.Name, "grep BFD /srv/bird.log", holder+": BFD session down")())
	s.must(s.Heal())
	holder = s.awaitReady()

	t.Log("the holder's BIRD stops")
	s.do(holder, "birdc down")
	s.routedTo(lab.Other(holder))
}

func newBGPSite(t *testing.T) *site {
	const recipe = "BGP with BIRD and BFD"
	lines, conf := shown(t, recipe, "yaml", 1)[0], shown(t, recipe, "conf", 1)[0]
	bird, birdc := program(t, "bird"), program(t, "birdc")
	own, _ := initCommands(t)
	s := newSite(t, own, lab.Options{RealServers: true})
	s.paste(func(file string) string {
		return regexp.MustCompile(`(?m)^ +addresses: .*\n`).ReplaceAllLiteralString(file, lines)
	})

	for _, part := range append([]string{router.Name}, members...) {
		s.write(part, "bin/birdc", "#!/bin/sh\nexec "+birdc+` -s /srv/bird.ctl "$@"`+"\n")
	}
	// As a daemon of the lab does, BIRD goes before the other work of a busy machine.
	startBIRD := "nice -n -15 " + bird + " -c /srv/bird.conf -s /srv/bird.ctl\n"
	for _, node := range members {
		s.write(node, "bird.conf", conf)
		s.write(node, "services", fmt.Sprintf(narrowLAN+"ip route add default via %s\n", address(node), router.Addr)+startBIRD)
		s.serveName(node)
	}

	s.write(router.Name, "bird.conf", fmt.Sprintf(routerConf, address("db1"), address("db2")))
	s.do(router.Name, fmt.Sprintf(narrowLAN+`ip link add far up type veth peer name far netns %s
ip address add 198.51.100.1/24 dev far
echo 1 >/proc/sys/net/ipv4/ip_forward
`, router.Addr, s.Namespace(farClient.Name))+startBIRD)
	s.do(farClient.Name, `ip link set eth0 down
ip link set far up
ip address add 198.51.100.2/24 dev far
ip route add default via 198.51.100.1`)
	return s
}

// serveName has a node answer each connection to port 80 with its name.
func (s *site) serveName(node string) {
	l, err := s.Listen(node, "0.0.0.0:80")
	s.must(err)
	s.t.Cleanup(func() { l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			io.WriteString(c, node)
			c.Close()
		}
	}()
}

// routedTo waits until the router's only route from BGP leads to a node, and the client gets through.
func (s *site) routedTo(node string) {
	s.t.Helper()
	s.awaitHolder(node)
	s.await("only "+node+" announces the VIP", func() error {
		routes, err := s.sh(router.Name, "birdc show route")
		if strings.Count(routes, "via ") != 1 || !strings.Contains(routes, "via "+address(node)+" ") {
			return fmt.Errorf("the router has:\n%s\n%v", routes, err)
		}
		return nil
	})
	s.await("the client reaches "+node, func() error {
		ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Second)
		defer cancel()
		c, err := s.Dial(ctx, farClient.Name, lab.VIP.String()+":80")
		if err != nil {
			return err
		}
		defer c.Close()
		c.SetDeadline(time.Now().Add(2 * time.Second))
		if name, err := io.ReadAll(c); string(name) != node {
			return fmt.Errorf("%q answers: %v", name, err)
		}
		return nil
	})
}
