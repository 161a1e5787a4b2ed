package netns_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// elsewhere is the address of the client's machine, which keeps the ledgers that are not embedded.
const elsewhere = "10.77.0.100"

// serveElsewhere runs a server on that machine until the test ends.
func (c *cluster) serveElsewhere(argv ...string) {
	cmd := exec.Command("ip", append([]string{"netns", "exec", c.Namespace("client")}, argv...)...)
	c.must(cmd.Start())
	c.t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
}

// etcdElsewhere starts an etcd whose user has only solevip's prefix, and returns the value of ledger.etcd.
func (c *cluster) etcdElsewhere() string {
	dir, url := c.t.TempDir(), "http://"+elsewhere+":2379"
	c.serveElsewhere("etcd", "--data-dir", dir+"/etcd", "--listen-client-urls", url, "--advertise-client-urls", url, "--bcrypt-cost", "4")
	for _, command := range []string{
		"user add root:root", "user grant-role root root",
		"role add vip", "role grant-permission vip --prefix readwrite /solevip/", "user add vip:secret", "user grant-role vip vip",
		"auth enable",
	} {
		args := "netns exec " + c.Namespace("client") + " etcdctl --dial-timeout 1m --command-timeout 1m --endpoints " + url + " " + command
		if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
			c.t.Fatalf("etcdctl %s: %v\n%s", command, err, out)
		}
	}
	c.must(os.WriteFile(dir+"/password", []byte("secret\n"), 0o600))
	return fmt.Sprintf("{endpoints: [%q], username: vip, password_file: %s/password}", url, dir)
}

// filesElsewhere starts an etcd and a remote arbiter, and returns the lab's file changed for each.
func (c *cluster) filesElsewhere(embedded string) (onEtcd, remote string) {
	dir := c.t.TempDir()
	for _, args := range []string{"init --cluster arbiters", "issue r1", "issue db1 --cluster lab", "issue db2 --cluster lab"} {
		c.must(exec.Command(solevip, strings.Fields("cert "+args+" --dir "+dir)...).Run())
	}
	tls := func(below string) string {
		return fmt.Sprintf(`tls: {ca: %s/ca.crt, cert: "%[1]s%[2]s/{node}.crt", key: "%[1]s%[2]s/{node}.key"}`, dir, below)
	}
	arbiter := fmt.Sprintf("cluster: {name: arbiters, %s, nodes: {r1: {address: %s, role: arbiter}}}\nledger: {ttl: 1m}\n", tls(""), elsewhere)
	c.must(os.WriteFile(dir+"/arbiter.yaml", []byte(arbiter), 0o600))
	c.serveElsewhere(solevip, "run", "-c", dir+"/arbiter.yaml", "--node", "r1", "--state-dir", dir+"/state", "--run-dir", c.RunDir("r1"))
	members := regexp.MustCompile(`(?m)^(  tls:.*|.*role: arbiter.*)\n`).ReplaceAllString(embedded, "")
	with := func(keys string) string { return strings.Replace(members, "\nledger:", "\nledger:\n  "+keys, 1) }
	return with("backend: etcd\n  etcd: " + c.etcdElsewhere()), with("backend: remote\n  arbiters: [" + elsewhere + "]\n  " + tls("/lab"))
}

func (c *cluster) stopDaemon(node string) {
	c.t.Helper()
	ctx, cancel := c.within()
	defer cancel()
	c.must(c.Stop(ctx, node))
}

// TestTheLedgerMoves follows "Moving the ledger" of docs/ledger.md through all three backends.
func TestTheLedgerMoves(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	need.Programs(t, "etcd")
	c := newCluster(t, func(o *lab.Options) { o.TTL = 6 * time.Second }) // a sealed ledger gives no lost lease back
	embedded, err := os.ReadFile(c.ConfigFile())
	c.must(err)
	onEtcd, remote := c.filesElsewhere(string(embedded))
	ask := func(node string, args ...string) string {
		t.Helper()
		out, err := c.Ask(t.Context(), node, "", args...)
		c.must(err)
		return out
	}
	importOn := func(node, export string) {
		t.Helper()
		_, err := c.RunOn(t.Context(), node, solevip, "ledger", "import", export, "-c", c.ConfigFile(), "--node", node,
			"--state-dir", filepath.Join(c.Dir, node, "state"), "--yes-i-mean", "lab")
		c.must(err)
	}
	ask("db1", "fence", "test", "db2")
	plain := filepath.Join(t.TempDir(), "backup.json")
	for _, file := range []string{onEtcd, remote, string(embedded)} {
		holder := c.holder()
		backup := map[string]string{"db1": "db2", "db2": "db1"}[holder]
		before, export := c.epoch(holder), filepath.Join(t.TempDir(), "ledger.json")
		c.must(os.WriteFile(export, []byte(ask(backup, "ledger", "export", "--seal", "--yes-i-mean", "lab")), 0o600))
		c.must(os.WriteFile(c.ConfigFile(), []byte(file), 0o600))
		c.stopDaemon(backup)
		if file == remote { // this daemon comes too early, and waits for the import
			c.must(c.Start(backup))
			c.says(backup, func(s api.Status) bool { return s.OtherLedger })
		}
		importOn(backup, export)
		if file != remote {
			c.must(c.Start(backup))
		}
		if file == string(embedded) { // the arbiter still has its disk of the first ledger
			c.must(c.Start("arb"))
		}
		c.says(backup, func(s api.Status) bool { return s.Quorum && lab.GroupOf(s).Suspect == holder })
		if now := c.holder(); now != holder {
			t.Fatalf("%s has the address before %s was restarted", now, holder)
		}
		c.stopDaemon(holder)
		importOn(holder, export) // by mistake; it changes nothing
		c.must(c.Start(holder))
		s := c.says(backup, func(s api.Status) bool { return lab.GroupOf(s).Held })
		if got := lab.GroupOf(s).Epoch; got <= before || len(s.Fences) > 0 {
			t.Fatalf("epoch %d after %d; fences: %+v", got, before, s.Fences)
		}
		c.answers(lab.GroupOf(s).Holder)
		if file == onEtcd {
			c.stopDaemon("arb")
			c.must(os.WriteFile(plain, []byte(ask(backup, "ledger", "export")), 0o600))
		}
	}
	if export := ask("db1", "ledger", "export"); !strings.Contains(export, `"identity"`) {
		t.Errorf("the identity of db2's fence device is lost:\n%s", export)
	}
	c.whole()

	// A backup from etcd moves the ledger too, and the arbiter gives up its disk of the former one.
	for _, node := range []string{"db1", "db2", "arb"} {
		c.stopDaemon(node)
	}
	importOn("db1", plain)
	c.must(c.Start("db1"))
	c.must(c.Start("arb"))
	c.says("arb", func(s api.Status) bool { return s.Quorum })
}
