package conn_test

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/vrrp"
	"github.com/solevip/solevip/vrrp/conn"
)

// TestFRR backs up the vrrpd of FRR, takes over when it gives up, keeps a lesser one in backup, and yields to
// a better one, as TestKeepalived does. FRR speaks multicast alone, and of version 3 over IPv4 the checksum
// with a pseudo-header (release 8.4, which Debian 12 has).
func TestFRR(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	programs := frrPrograms(t)
	for _, r := range []neighbour{
		{"version 3", every(interval), conn.Options{}, "version 3"},
		{"version 3 with another interval than ours", every(time.Second), conn.Options{}, "version 3"},
		{"version 2", func(c *vrrp.Config) { c.Version, c.Interval = vrrp.V2, time.Second }, conn.Options{}, "version 2"},
		{"IPv6", every(interval), conn.Options{IPv6: true}, "version 3"},
	} {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			l := newLink(t)
			config := r.ours()
			f := newFRR(t, programs, l.a, r)
			better := f.router(t, 200)
			us := newRouter(t, l.b, config, r.conn)

			us.await(t, f.address+" is active at priority 200")
			long := 4 * config.Interval // longer than its Active_Down_Interval and ours
			us.stays(t, vrrp.Backup, long)

			better.stop(t)
			us.await(t, "granted")
			if why := us.asked(); !strings.Contains(why, "resigned (priority 0)") {
				t.Errorf("took over because %q", why)
			}

			lesser := f.router(t, 50)
			lesser.await(t, "Initialize -> Backup")
			us.stays(t, vrrp.Active, long)
			if strings.Contains(lesser.log.String(), "Backup -> Master") {
				t.Errorf("FRR did not hear us:\n%s", lesser.log)
			}
			begin := time.Now()
			us.events <- vrrp.Stopped{}
			lesser.await(t, "Backup -> Master")
			// Its skew is 0.8 of an interval, silence would take it 3.8.
			if took := time.Since(begin); took > tier.Limit(2*config.Interval+time.Second) {
				t.Errorf("FRR took over after %v", took)
			}
			us.events <- vrrp.Started{}
			us.await(t, "granted")
			lesser.await(t, "Master -> Backup")
			lesser.stop(t)

			f.router(t, 150)
			us.await(t, f.address+" is active at priority 150")
			us.stays(t, vrrp.Backup, time.Second)
			if dropped := us.Stats().Dropped; dropped[conn.Malformed]+dropped[conn.WrongTTL]+dropped[conn.NotPeer] != 0 {
				t.Errorf("dropped some of FRR's adverts: %v\n%s", dropped, us.log)
			}
			if bad := us.alarms(); len(bad) > 0 {
				t.Errorf("alarms about a neighbour that is configured alike: %q", bad)
			}
		})
	}
}

// frrPrograms is the directory that Debian's package has zebra and vrrpd in: of the system, or of where
// test/setup.sh unpacked them.
func frrPrograms(t *testing.T) string {
	t.Helper()
	for _, dir := range []string{"/usr/lib/frr", "../../bin/tools/usr/lib/frr"} {
		if _, err := os.Stat(filepath.Join(dir, "vrrpd")); err == nil {
			abs, err := filepath.Abs(dir)
			if err != nil {
				t.Fatal(err)
			}
			return abs
		}
	}
	need.Missing(t, "needs vrrpd of FRR (test/setup.sh unpacks it)")
	return ""
}

// frr is FRR in a namespace: its zebra, which knows the links, and the virtual router of a test, which is up
// on a macvlan with the virtual router's MAC address. That is where FRR wants the addresses to be.
type frr struct {
	programs, dir, ns string
	neighbour
	address string // what its adverts come from
}

func newFRR(t *testing.T, programs, ns string, n neighbour) *frr {
	t.Helper()
	f := &frr{programs: programs, dir: t.TempDir(), ns: ns, neighbour: n, address: left.String()}
	mac := "00:00:5e:00:01:32" // VRID 50
	if n.conn.IPv6 {           // then its adverts come from the macvlan, whose only link-local address is the virtual one
		mac, f.address = "00:00:5e:00:02:32", vips6[0].String()
	}
	command(t, "ip", "-n", ns, "link", "add", "virtual", "link", "left", "address", mac, "type", "macvlan", "mode", "bridge")
	command(t, "ip", "-n", ns, "link", "set", "virtual", "addrgenmode", "none", "up")
	for _, ip := range n.ours().Addresses {
		addAddress(t, ns, "virtual", netip.PrefixFrom(ip, ip.BitLen()).String())
	}
	// FRR wants to be in this group, which its package would make.
	group, err := os.ReadFile("/etc/group")
	if err == nil {
		err = os.WriteFile(filepath.Join(f.dir, "group"), append(group, "frrvty:x:4242:root\n"...), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	f.start(t, "zebra", "").await(t, "zebra ")
	return f
}

// router starts a vrrpd.
func (f *frr) router(t *testing.T, priority int) *daemon {
	t.Helper()
	config := f.ours()
	theirs := interval
	if config.Version == vrrp.V2 {
		theirs = config.Interval
	}
	text := fmt.Sprintf("interface left\n vrrp 50 %s\n vrrp 50 priority %d\n vrrp 50 advertisement-interval %d\n", f.says, priority, theirs.Milliseconds())
	for _, ip := range config.Addresses {
		family := "ip"
		if ip.Is6() {
			family = "ipv6"
		}
		text += fmt.Sprintf(" vrrp 50 %s %v\n", family, ip)
	}
	return f.start(t, "vrrpd", text)
}

// start runs a program of FRR, with a file of groups of its own.
func (f *frr) start(t *testing.T, program, config string) *daemon {
	t.Helper()
	file := filepath.Join(f.dir, program+".conf")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	d := &daemon{log: &syncBuffer{}, quit: syscall.SIGTERM}
	d.cmd = exec.Command("ip", "netns", "exec", f.ns, "sh", "-c", `mount --bind "$1" /etc/group && shift && exec "$@"`, "sh", filepath.Join(f.dir, "group"),
		filepath.Join(f.programs, program), "-u", "root", "-g", "root", "-f", file, "-i", file+".pid", "-z", filepath.Join(f.dir, "zserv"),
		"--vty_socket", f.dir, "-P", "0", "--log", "stdout", "--log-level", "debug")
	unpacked := filepath.Join(f.programs, "../../..")
	libraries, _ := filepath.Glob(filepath.Join(unpacked, "usr/lib/*/frr"))
	for _, l := range libraries {
		d.cmd.Env = append(os.Environ(), "LD_LIBRARY_PATH="+l+":"+filepath.Dir(l))
	}
	d.cmd.Stdout, d.cmd.Stderr = d.log, d.log
	if err := d.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.stop(t) })
	return d
}
