package clouds_test

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// cluster is two members and an arbiter with real daemons. The cloud's namespace is their switch.
type cluster struct {
	*cloud
	solevip string
}

const clusterFile = `cluster:
  name: test
  tls: {ca: /etc/solevip/pki/ca.crt, cert: "/etc/solevip/pki/{node}.crt", key: "/etc/solevip/pki/{node}.key"}
  nodes: {db1: {address: 10.0.0.1}, db2: {address: 10.0.0.2}, arb: {address: 10.0.0.3, role: arbiter}}
ledger: {ttl: 10s}
`

// documentedGroup is the example of the manual, with a check that reacts sooner.
func (c *cluster) documentedGroup() string {
	manual, err := os.ReadFile("../../docs/clouds.md")
	c.must(err)
	_, example, _ := strings.Cut(string(manual), "```yaml\n")
	example, _, _ = strings.Cut(example, "```")
	return strings.NewReplacer("eni-0a1", "eni-db1", "eni-0b2", "eni-db2",
		"interval: 30s", "interval: 500ms\n        fall: 1", "  orders:\n", "  orders:\n    protection: lease\n").Replace(example)
}

func (c *cluster) do(line string) string {
	c.t.Helper()
	words := strings.Fields(line)
	out, err := exec.Command(words[0], words[1:]...).CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return string(out)
}

func (c *cluster) startNode(node string, host int, api string) {
	dir, ns := filepath.Join(c.dir, node), fmt.Sprintf("svcloud%d-%s", os.Getpid(), node)
	c.do("ip netns add " + ns)
	c.t.Cleanup(func() { exec.Command("ip", "netns", "del", ns).Run() })
	c.do("ip link add " + node + " master switch up type veth peer name eth0 netns " + ns)
	for _, line := range []string{"link set lo up", "link set eth0 up", fmt.Sprintf("address add 10.0.0.%d/24 dev eth0", host)} {
		c.do("ip -n " + ns + " " + line)
	}
	c.do(c.solevip + " cert issue " + node + " --dir " + c.dir + "/pki")
	c.write(node+"/cloud.env", "API="+api+"\n"+settings)
	c.write(node+"/solevip.yaml", strings.NewReplacer("/etc/solevip/pki", c.dir+"/pki", "/etc/solevip", dir).Replace(clusterFile+c.documentedGroup()))
	log, err := os.Create(dir + "/log")
	c.must(err)
	defer log.Close()
	cmd := exec.Command("ip", "netns", "exec", ns, c.solevip, "run", "-c", dir+"/solevip.yaml", "--node", node, "--state-dir", dir+"/state", "--run-dir", dir+"/run")
	cmd.Env = []string{"PATH=" + c.dir + "/bin:/usr/sbin:/usr/bin:/sbin:/bin", "SOLEVIP_BOOT_ID=boot-" + node}
	cmd.Stdout, cmd.Stderr = log, log
	c.must(cmd.Start())
	c.t.Cleanup(func() {
		cmd.Process.Signal(syscall.SIGTERM)
		if cmd.Wait(); c.t.Failed() {
			text, _ := os.ReadFile(log.Name())
			c.t.Logf("%s:\n%s", node, text)
		}
	})
}

func (c *cluster) group(node string) api.Group {
	out, _ := exec.Command(c.solevip, "status", "-o", "json", "--run-dir", filepath.Join(c.dir, node, "run")).Output()
	var s api.Status
	if json.Unmarshal(out, &s) != nil || len(s.Groups) != 1 {
		return api.Group{}
	}
	return s.Groups[0]
}

func (c *cluster) await(what string, done func() bool) {
	c.t.Helper()
	for began := time.Now(); !done(); time.Sleep(200 * time.Millisecond) {
		if time.Since(began) > 2*time.Minute {
			c.t.Fatal("waited in vain for " + what)
		}
	}
}

func TestTheManualsExampleWithRealDaemons(t *testing.T) {
	tier.Long(t)
	need.Available(t, lab.Available(lab.Solevip))
	t.Parallel()
	solevip, _, err := lab.Programs(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	const vip = "10.0.0.100"
	c := cluster{newCloud(t, awsPrivate, false), solevip}
	c.do("ip link add switch up type bridge")
	c.do("ip address add 10.0.0.254/24 dev switch")
	listener, err := net.Listen("tcp", "10.0.0.254:0")
	c.must(err)
	var asked atomic.Int32
	var silent atomic.Bool
	server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.ParseForm()
		hangs := silent.Swap(false)
		if asked.Add(1); hangs {
			<-r.Context().Done()
			return
		}
		c.ServeHTTP(w, r)
	})}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	c.do(solevip + " cert init --cluster test --dir " + c.dir + "/pki")
	for i, node := range []string{"db1", "db2", "arb"} {
		c.startNode(node, i+1, "http://"+listener.Addr().String())
	}

	serves := func(node string) bool { return c.group(node).Role == "holder" && c.has(node, vip) }
	c.await("a holder", func() bool { return serves("db1") || serves("db2") })
	holder, other := "db1", "db2"
	if !serves(holder) {
		holder, other = other, holder
	}
	epoch := c.group(holder).Epoch
	stays := func(trouble string) {
		t.Helper()
		then := asked.Load()
		c.await("checks of an API that is "+trouble, func() bool { return asked.Load() >= then+4 || !serves(holder) })
		if g := c.group(holder); !serves(holder) || g.Epoch != epoch {
			t.Fatalf("the API is %s, and the group has moved: %+v", trouble, g)
		}
	}
	stays("well")
	c.throttle(always)
	stays("throttled")
	c.throttle(func(*http.Request) bool { return false })
	silent.Store(true)
	stays("silent")

	c.mu.Lock()
	c.machines["fenced"] = &machine{subnet: "main"}
	c.put("fenced", vip) // a late call of a former holder
	c.mu.Unlock()
	c.await("the other member to take the group, and the address", func() bool { return serves(other) })
	if log, _ := os.ReadFile(filepath.Join(c.dir, holder, "log")); !strings.Contains(string(log), "the cloud doesn't send "+vip) {
		t.Error("the former holder doesn't say why it left")
	}
}
