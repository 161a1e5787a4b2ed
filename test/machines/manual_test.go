package machines_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"github.com/solevip/solevip/test/kit/guest"
	"github.com/solevip/solevip/test/kit/manual"
)

// inLab replaces the addresses and devices of docs/services.md with the lab's.
var inLab = strings.NewReplacer(
	"10.0.0.5", "10.77.0.11", "10.0.0.6", "10.77.0.12", "10.0.0.7", "10.77.0.13",
	"10.1.0.5", "10.77.1.11", "10.1.0.6", "10.77.1.12",
	"10.0.0.100", "10.77.0.50", "10.0.0.", "10.77.0.",
	"/dev/mapper/", "/dev/disk/by-id/virtio-",
).Replace

// recipes are all code blocks of the two examples in docs/services.md.
type recipes struct {
	init, apply                                     string
	formatFiles, setUpNFS, folder, mount, moveFiles string
	formatRedis, setUpRedis, tryRedis               string
	filesYAML, redisYAML                            string
}

func (c cluster) recipes() (r recipes) {
	read := func(heading, language string, into ...*string) {
		for i, block := range manual.Blocks(c.t, "docs/services.md", heading, language, len(into)) {
			*into[i] = inLab(block)
		}
	}
	const nfs, redis = "A protected NFS export", "Redis on a shared disk"
	read(nfs, "sh", &r.init, &r.formatFiles, &r.setUpNFS, &r.apply, &r.folder, &r.mount, &r.moveFiles)
	read(nfs, "yaml", &r.filesYAML)
	read(redis, "sh", &r.formatRedis, &r.setUpRedis, &r.tryRedis)
	read(redis, "yaml", &r.redisYAML)
	return r
}

// shAll runs shell commands on several machines at once.
func (c cluster) shAll(nodes []string, script string) {
	c.t.Helper()
	var running sync.WaitGroup
	errs := make([]error, len(nodes))
	for i, node := range nodes {
		running.Go(func() { _, errs[i] = c.RunOn(c.ctx(), node, "sh", "-ec", script) })
	}
	running.Wait()
	for _, err := range errs {
		c.must(err)
	}
}

// protectAddress installs the package's program and units, and the files that solevip init writes.
// With the longer ttl the host may stall for 15 s without a failover.
func (c cluster) protectAddress() {
	const supply = `cp ../../packaging/*.service ../../packaging/solevip.sysusers "$0/solevip" "$0/writer" "$1"; cd "$1"; PATH=$0:$PATH
		cat bmc.pass bmc.pass | `
	if out, err := exec.Command("sh", "-ec", supply+c.recipes().init, binaries, c.Dir).CombinedOutput(); err != nil {
		c.t.Fatalf("%v\n%s", err, out)
	}
	c.shAll(nodes, fmt.Sprintf(`cd %s
		cp solevip writer /usr/sbin
		cp solevip.service solevip-arbiter.service /lib/systemd/system
		cp -rL store/$(hostname) /etc/solevip
		sed -i '/^metrics:/i ledger: {ttl: 20s}' /etc/solevip/solevip.yaml
		journalctl --follow --output=short-precise >>$(hostname)/log 2>&1 &
		[ $(hostname) = arb ] || systemctl enable --now solevip`, guest.Quote(c.Dir)))
	c.sh("arb", guest.Quote("systemd-sysusers", filepath.Join(c.Dir, "solevip.sysusers"))+"; systemctl enable --now solevip-arbiter")
	c.awaitServing("files")
	c.expectPriority()
}

// expectPriority checks what only a kernel of their own lets the units give: a container may not
// raise its limits. The arbiter has no capability for any of it.
func (c cluster) expectPriority() {
	const daemon = "pid=$(systemctl show --property=MainPID --value solevip); "
	c.shAll(nodes, daemon+"chrt --pid $pid | grep SCHED_RR; grep -x -- -900 /proc/$pid/oom_score_adj")
	c.shAll(members, daemon+"grep '^VmLck:.*[1-9]' /proc/$pid/status")
	c.sh("arb", daemon+"grep -x 'CapPrm:.0*' /proc/$pid/status; grep -x 0 /sys/fs/cgroup/system.slice/solevip-arbiter.service/memory.swap.max")
}

// extendFile adds lines to the configuration. These machines have no ssh, so it takes the manual's
// steps without apply, on one node after the other. TestServices of test/systemd applies services.
func (c cluster) extendFile(lines string) {
	if command := c.recipes().apply; command != "solevip apply store --user root" {
		c.t.Fatalf("the recipe deploys its file with %q", command)
	}
	check := manual.Quoted(c.t, "docs/operation.md", "solevip check --node NODE --run-dir")
	check = strings.Replace(check, "NODE", "$(hostname)", 1)
	const reload = "systemctl reload solevip"
	for _, node := range nodes {
		c.sh(node, guest.Quote("echo", lines)+" >>/etc/solevip/solevip.yaml")
		var out string
		c.eventually(func() error {
			// On a busy host, systemd may answer later than check waits. A user is told to try again.
			if out = c.sh(node, "exec 2>&1\n"+check); strings.Contains(out, "timed out") {
				return fmt.Errorf("check on %s:\n%s", node, out)
			}
			return nil
		})
		if out += c.sh(node, "exec 2>&1\n"+reload); strings.Contains(out, "warning") {
			c.t.Fatalf("check and reload on %s:\n%s", node, out)
		}
	}
}

func (c cluster) exportFiles() {
	r := c.recipes()
	c.sh("db1", r.formatFiles)
	c.shAll(members, r.setUpNFS)
	c.extendFile(r.filesYAML)
	c.sh(c.awaitServing("files", "nfs-server.service").Holder, r.folder)
	c.sh(client, r.mount)
	c.startWriter("files", "/mnt/scratch")
}

func (c cluster) addRedis() {
	r := c.recipes()
	c.sh("db1", r.formatRedis)
	c.shAll(members, r.setUpRedis)
	// The user's number depends on what was installed before Redis.
	c.sh("db2", "usermod --uid 321 redis; chown -R redis /etc/redis /var/log/redis")
	c.extendFile(r.redisYAML)
	before := c.awaitServing("redis", redisUnit)
	c.startWriter("redis", inLab("10.0.0.101:6379"), "CHANGE-ME")
	if out := c.sh(client, r.tryRedis); !strings.HasSuffix(out, "\nhello") {
		c.t.Errorf("the greeting didn't move:\n%s", out)
	}
	c.expectMoves(before, 1)
	c.expectRedisRecords()
}

// emptyDisks makes files that are named as the manual's devices.
func emptyDisks(dir string) (disks []string, err error) {
	for _, name := range []string{"files", "redis"} {
		disk := filepath.Join(dir, name)
		if err := os.WriteFile(disk, nil, 0o600); err != nil {
			return nil, err
		}
		if err := os.Truncate(disk, 1<<30); err != nil {
			return nil, err
		}
		disks = append(disks, disk)
	}
	return disks, nil
}
