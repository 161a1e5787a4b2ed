package netns_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// lb1 tracks a BFD session with its gateway lb2 by the example check. Both run BIRD.
func TestBFDByBIRD(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	r := newRouters(t, "192.0.2.10")
	bird, err := exec.LookPath("bird")
	if err != nil {
		bird, _ = filepath.Abs("../../bin/tools/usr/sbin/bird")
	}
	if _, err := os.Stat(bird); err != nil {
		need.Missing(t, "needs BIRD: run test/setup.sh")
	}
	for node, neighbour := range map[string]string{"lb1": "192.0.2.2", "lb2": "192.0.2.1"} {
		at := filepath.Join(r.dir, node)
		// The session must outlast a busy machine's pauses.
		conf := `protocol device {} protocol bfd { interface "eth0" { multiplier 20; }; neighbor ` + neighbour + "; }\n"
		r.must(os.WriteFile(at+".conf", []byte(conf), 0o644))
		r.program(node, bird, "-f", "-c", at+".conf", "-s", at+".ctl")
	}
	r.must(exec.Command("install", "../../packaging/examples/bfd.sh", r.dir).Run())
	r.write(fmt.Sprintf(`
cluster: {nodes: {lb1: {}}}
groups:
  web:
    protection: vrrp
    instances: [{interface: eth0, vrid: 51, addresses: [192.0.2.10/24], advert_interval: 200ms}]
    checks: [{script: {path: /usr/bin/env, args: [%q, %s/bfd.sh, 192.0.2.2, -s, %[2]s/lb1.ctl]}, timeout: 20s, fall: 1, rise: 1}]
`, "PATH=/usr/bin:/bin:"+filepath.Dir(bird), r.dir))
	r.start("lb1")
	r.await("lb1", "lb2", 2*patience)
	r.must(r.in("lb2", "nft", firewall("output", "udp dport 3784 drop")))
	r.prints("lb1", "status", "fault", "BFD session with 192.0.2.2 is down")
	r.eventually("the address is given up", func() bool { return !r.has("lb1") })
}
