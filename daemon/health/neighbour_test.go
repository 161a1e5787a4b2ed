package health

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netns"

	"github.com/solevip/solevip/test/kit/need"
)

// TestNeighbourAnswers asks a machine at the other end of a cable, by ping and by ARP, and one that isn't there.
func TestNeighbourAnswers(t *testing.T) {
	need.NetNamespaces(t)
	need.Programs(t, "ip")
	name, other := fmt.Sprintf("svping%d", os.Getpid()), fmt.Sprintf("svping%db", os.Getpid())
	ip := func(args ...string) {
		t.Helper()
		if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
			t.Fatalf("ip %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
	for _, ns := range []string{name, other} {
		ip("netns", "add", ns)
		t.Cleanup(func() { ip("netns", "del", ns) })
	}
	ip("-n", name, "link", "add", "eth0", "type", "veth", "peer", "name", "eth0", "netns", other)
	for ns, host := range map[string]string{name: "1", other: "2"} {
		ip("-n", ns, "address", "add", "192.0.2."+host+"/24", "dev", "eth0")
		ip("-n", ns, "address", "add", "2001:db8::"+host+"/64", "dev", "eth0", "nodad")
		ip("-n", ns, "link", "set", "eth0", "up")
	}
	ip("-n", name, "link", "add", "bare", "up", "type", "veth", "peer", "name", "bare", "netns", other)
	ip("-n", other, "address", "add", "203.0.113.2/24", "dev", "bare")
	ip("-n", other, "link", "set", "bare", "up")
	ip("-n", name, "link", "add", "off", "type", "veth", "peer", "name", "off2")
	at := netip.MustParseAddr
	for _, r := range []struct {
		name  string
		probe Probe
		says  string // "": good
	}{
		{"ping", Ping{Address: at("192.0.2.2")}, ""},
		{"ping over IPv6", Ping{Address: at("2001:db8::2")}, ""},
		{"ping nobody", Ping{Address: at("192.0.2.3")}, "192.0.2.3"},
		{"ping without a way", Ping{Address: at("198.51.100.1")}, "ping 198.51.100.1"},
		{"ARP", ARP{at("192.0.2.2"), "eth0"}, ""},
		{"ARP without an own address", ARP{at("203.0.113.2"), "bare"}, ""},
		{"ARP on a link that is down", ARP{at("192.0.2.2"), "off"}, "interface off: network is down"},
		{"ARP of nobody", ARP{at("192.0.2.3"), "eth0"}, "192.0.2.3 is not responding to ARP on eth0"},
		{"ARP on no interface", ARP{at("192.0.2.2"), "eth7"}, "interface eth7"},
	} {
		t.Run(r.name, func(t *testing.T) {
			got := make(chan error, 1)
			go func() {
				runtime.LockOSThread() // never unlocked: the thread stays in the namespace
				there, err := netns.GetFromName(name)
				if err == nil {
					err = netns.Set(there)
				}
				if err == nil {
					limit := time.Minute
					if strings.HasSuffix(r.name, "nobody") { // only these use up their time
						limit = 500 * time.Millisecond
					}
					ctx, cancel := context.WithTimeout(t.Context(), limit)
					defer cancel()
					err = r.probe.Probe(ctx)
				}
				got <- err
			}()
			if err := <-got; (err == nil) != (r.says == "") || err != nil && !strings.Contains(err.Error(), r.says) {
				t.Errorf("%v, want %q", err, r.says)
			}
		})
	}
}
