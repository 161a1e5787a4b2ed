package netns_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/ocf"
	"github.com/solevip/solevip/test/kit/tier"
)

// webCluster runs the distribution's agents. nginx listens on the address, and has its configuration
// and its page on the shared disk. Each boot has its own directory "run".
type webCluster struct {
	*cluster
	home string
}

func newWebCluster(t *testing.T) webCluster {
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		need.Missing(t, "needs loop devices: %v", err)
	}
	root, nginx := ocf.Root(t), ocf.Nginx(t)
	home := filepath.Dir(root)
	c := webCluster{home: home, cluster: newClusterOff(t, func(o *lab.Options) {
		o.Disk, o.Binary, o.TTL = true, home+"/solevip", 6*time.Second // long enough to restart the daemon
		o.Init = []string{"mount", "-t", "tmpfs", "run", home + "/run"}
		o.Group = []string{
			"services:",
			"  - agent: Dummy",
			fmt.Sprintf("  - agent: {name: Filesystem, options: {device: %s, directory: %s/www, fstype: ext4}}", o.DiskDevice(), home),
			"  - addresses",
			fmt.Sprintf("  - {agent: {name: nginx, id: web, options: {httpd: %s, configfile: %s/www/nginx.conf}}, interval: 2s}", nginx, home),
		}
	})}
	prepare := exec.Command("sh", "-ec", `mkdir run seed; echo "$1" >solevip; chmod +x solevip
		echo "$2" >seed/nginx.conf; echo first >seed/index.html; mkfs.ext4 -qF -d seed "$3"`, "sh",
		fmt.Sprintf("#!/bin/sh\nOCF_ROOT=%s HA_RSCTMP=%s/run exec %s \"$@\"", root, home, solevip),
		ocf.NginxConf(lab.VIP.String()+":80", home+"/www", home+"/run"), c.DiskImage())
	prepare.Dir = home
	if out, err := prepare.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	c.must(c.Up())
	c.whole()
	return c
}

func (c webCluster) types(node, script string) string {
	c.t.Helper()
	out, err := c.RunOn(c.t.Context(), node, "env", "-C", c.home, "sh", "-ec", script)
	c.must(err)
	return out
}

func (c webCluster) page() string {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
	defer cancel()
	conn, err := c.Dial(ctx, "client", lab.VIP.String()+":80")
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Second))
	io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n")
	answer, _ := io.ReadAll(conn)
	return string(answer)
}

// serves waits for the page from a member, and checks that the other one has nothing left.
func (c webCluster) serves(node, text string) {
	c.t.Helper()
	c.answers(node)
	c.says(node, func(s api.Status) bool { return lab.GroupOf(s).Held && strings.HasSuffix(c.page(), text+"\n") })
	c.types(node, "ls run/Dummy-*")
	if other := lab.Other(node); c.Powered(other) {
		c.types(other, "test ! -e run/Dummy-*; test ! -e www/index.html; test -z \"$(ss -Htl sport = 80)\"")
	}
}

func (c webCluster) awaitsNginx(node string, is func(api.ServiceMember) bool) {
	c.t.Helper()
	c.says(node, func(s api.Status) bool { return is(lab.GroupOf(s).Service("web").On(node)) })
}

func TestRealAgents(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newWebCluster(t)
	first := c.holder()
	second := lab.Other(first)
	c.serves(first, "first")

	t.Log("check refuses what can't work")
	for item, want := range map[string]string{
		"agent: redis":   "needs Pacemaker",
		"agent: IPaddr2": "manages an address",
		"agent: {name: Dummy, options: {State: x}}": "did you mean state?",
	} {
		c.edit("agent: Dummy", item)
		if out, err := c.RunOn(t.Context(), first, c.Binary, "check", "-c", c.ConfigFile(), "--node", first); err == nil || !strings.Contains(out, want) {
			t.Errorf("%s: want an error with %q, got %v: %s", item, want, err, out)
		}
		c.edit(item, "agent: Dummy")
	}

	t.Log("a switchover, with a shell on the disk")
	c.types(first, "cd www; echo second >index.html; sleep 1h >/dev/null 2>&1 &")
	c.must(c.Switchover(t.Context(), second))
	c.serves(second, "second")

	t.Log("nginx is killed, and restarted in place")
	from, epoch := time.Now(), c.epoch(second)
	c.types(second, "kill -9 $(cat run/nginx.pid)")
	c.awaitsNginx(second, func(m api.ServiceMember) bool { return m.Restarts == 1 && m.State == api.ServiceRunning })
	c.serves(second, "second")

	t.Log("nginx outlives a reload and a crash of the daemon")
	master := c.types(second, "cat run/nginx.pid")
	c.must(c.reload(second))
	c.serves(second, "second")
	c.must(c.SignalDaemon(second, syscall.SIGKILL))
	for c.Runs(second) {
		time.Sleep(10 * time.Millisecond)
	}
	c.must(c.Respawn(second))
	c.nothingMoved(c.watch(from, c.TTL), second, epoch)
	c.serves(second, "second")
	if now := c.types(second, "cat run/nginx.pid"); now != master {
		t.Errorf("nginx was process %s, and is %s", master, now)
	}

	t.Log("a broken nginx.conf costs no power")
	c.types(second, fmt.Sprintf("echo 'typo;' >site.conf; echo 'include %s/site.conf;' >>www/nginx.conf", c.home))
	if err := c.Switchover(t.Context(), first); err == nil {
		t.Error("the switchover reports no failure")
	}
	for _, node := range []string{first, second} {
		c.awaitsNginx(node, func(m api.ServiceMember) bool { return strings.Contains(m.LastError, `unknown directive "typo"`) })
	}
	c.types(second, ": >site.conf")
	c.says("arb", func(api.Status) bool { return strings.HasSuffix(c.page(), "second\n") })
	holder := c.holder() // whoever tried next
	c.serves(holder, "second")
	if fences := c.status(holder).Fences; len(fences) > 0 || !c.Powered(lab.Other(holder)) {
		t.Fatalf("fences: %+v", fences)
	}

	t.Log("a power cut")
	c.must(c.PowerOff(holder))
	c.serves(lab.Other(holder), "second")
}
