package fence_test

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/fence/ipmi"
	"github.com/solevip/solevip/fence/redfish"
	"github.com/solevip/solevip/fence/webhook"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// The test runs itself again in an empty network namespace, so no packet can leave.
func TestAFaultOfTheFencingNodeIsNotBlamedOnTheDevice(t *testing.T) {
	tier.Lab(t)
	need.NetNamespaces(t)
	need.Programs(t, "ip", "nft")
	if os.Getenv("SOLEVIP_OWN_NETWORK") == "" {
		again := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$")
		again.Env = append(os.Environ(), "SOLEVIP_OWN_NETWORK=1")
		again.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
		if out, err := again.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	// Each address fails in another way. 192.0.2.3 has no route.
	const setUp = `ip link set lo up; ip route add prohibit 192.0.2.1; ip route add blackhole 192.0.2.2
		nft 'add table inet t; add chain inet t out { type filter hook output priority 0; }'
		nft 'add rule inet t out ip daddr 127.0.0.2 drop'`
	if out, err := exec.Command("sh", "-ec", setUp).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for address, says := range map[string]string{
		"127.0.0.2": "firewall", "192.0.2.1": "forbids", "192.0.2.2": "discards", "192.0.2.3": "no route",
	} {
		url := "http://" + address
		devices := []fence.Device{built(ipmi.New(ipmi.Options{Address: address, Username: "u", Password: "p"}))}
		if says != "firewall" { // the kernel doesn't report a dropped SYN
			devices = append(devices,
				built(redfish.New(redfish.Options{Address: address, Username: "u", Password: "p"})),
				built(webhook.New(webhook.Options{URL: url, Status: &webhook.Status{URL: url, Off: "power=off"}})))
		}
		for _, d := range devices {
			plan := built(fence.NewPlan([]fence.Level{{d}}, fence.Budgets{}))
			got := fence.FaultCauses(fence.Check(t.Context(), plan, fence.Shot{Target: "a"})).First()
			if got.Code != problem.FenceNotSent || !strings.Contains(got.What, says) {
				t.Errorf("%s: %+v", d.Name(), got)
			}
		}
	}
}
