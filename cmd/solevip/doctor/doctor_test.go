package doctor

import (
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/api"
)

var (
	vip4 = netip.MustParseAddr("10.0.0.100")
	vip6 = netip.MustParseAddr("fd00::100")
	own  = netip.MustParseAddr("10.0.0.5")
)

// member is a node that may hold an address of each family on eth0.
func member() Node {
	return Node{
		Name: "db1", Address: own, Port: 7420, Fenced: true,
		Virtual: []Virtual{{Address: vip4, Link: "eth0"}, {Address: vip6, Link: "eth0"}},
	}
}

// tree is a machine's files. "-> X" is a link to X.
func tree(files map[string]string) fstest.MapFS {
	out := fstest.MapFS{}
	for name, text := range files {
		f := &fstest.MapFile{Data: []byte(text), Mode: 0o644}
		if to, link := strings.CutPrefix(text, "-> "); link {
			f.Data, f.Mode = []byte(to), fs.ModeSymlink
		}
		out[name] = f
	}
	return out
}

func machine(files map[string]string) Machine {
	return Machine{Files: tree(files), Links: []Link{
		{Name: "lo", Index: 1, Addresses: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/8")}},
		{Name: "eth0", Index: 2, Addresses: []netip.Prefix{netip.PrefixFrom(own, 24)}},
	}}
}

// says compares findings with how they read; "..." stands for the rest of a line.
func says(t *testing.T, found []Finding, want ...string) {
	t.Helper()
	var got []string
	for i, f := range found {
		line := string(f.Level) + " " + f.About + ": " + f.Text()
		if i < len(want) {
			if begin, cut := strings.CutSuffix(want[i], "..."); cut && strings.HasPrefix(line, begin) {
				line = want[i]
			}
		}
		got = append(got, line)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestAddresses(t *testing.T) {
	up, there := "ok interface eth0: is up", "ok address 10.0.0.5: is the address of db1, on eth0"
	for _, row := range []struct {
		name  string
		alter func(*Machine, *Node)
		want  []string
	}{
		{"as it should be", func(*Machine, *Node) {}, []string{there, up}},
		{"another machine's file or name", func(_ *Machine, n *Node) { n.Address = netip.MustParseAddr("10.0.0.6") },
			[]string{"problem address 10.0.0.6: is the address of db1, and on no interface of this machine; correct cluster.nodes.db1.address; or give this node's name with --node", up}},
		{"no cable where that moves nothing", func(m *Machine, n *Node) {
			m.Links[1].Fault, n.Untracked = errors.New("interface eth0 is down"), []string{"eth0"}
		}, []string{there, "warning interface eth0: interface eth0 is down; the interface is not tracked, so this causes no failover; ..."}},
		{"no cable for the adverts", func(m *Machine, n *Node) {
			m.Links, n.Tracked = append(m.Links, Link{Name: "eth1", Fault: errors.New("interface eth1 is down")}), []string{"eth1", "eth0"}
		}, []string{there, up, "problem interface eth1: interface eth1 is down; ..."}},
		{"a test on loopback", func(_ *Machine, n *Node) { n.Address = netip.MustParseAddr("127.0.0.3") }, []string{"ok address 127.0.0.3: is the address of db1, on lo", up}},
		{"no cable", func(m *Machine, _ *Node) { m.Links[1].Fault = errors.New("interface eth0 has no carrier") },
			[]string{there, "problem interface eth0: interface eth0 has no carrier; ..."}},
		{"the address is in the machine's own configuration", func(m *Machine, _ *Node) {
			m.Links[1].Addresses = append(m.Links[1].Addresses, netip.PrefixFrom(vip4, 24))
		}, []string{there, up, "problem address 10.0.0.100: is up on eth0, and no daemon is running to take it down; ..."}},
		{"the daemon has it up", func(m *Machine, _ *Node) {
			m.Daemon, m.Links[1].Addresses = true, append(m.Links[1].Addresses, netip.PrefixFrom(vip4, 32))
		}, []string{there, up}},
		{"a daemon has it up whose run directory was deleted", func(m *Machine, _ *Node) {
			m.Files = tree(map[string]string{"proc/self/ns/net": "-> net:[1]", "proc/7/ns/net": "-> net:[1]", "proc/7/comm": "solevip\n", "proc/7/cmdline": "solevip\x00run"})
			m.Links[1].Addresses = append(m.Links[1].Addresses, netip.PrefixFrom(vip4, 32))
		}, []string{there, up}},
		{"a router's address, which other links have, too", func(m *Machine, n *Node) {
			first := netip.MustParseAddr("fe80::1")
			n.Virtual = []Virtual{{Address: first, Link: "eth0"}}
			m.Links = append(m.Links, Link{Name: "eth1", Addresses: []netip.Prefix{netip.PrefixFrom(first, 64)}})
		}, []string{there, up}},
		{"an arbiter of which nobody needs an address", func(_ *Machine, n *Node) { *n = Node{Name: "arb"} }, nil},
	} {
		t.Run(row.name, func(t *testing.T) {
			m, n := machine(nil), member()
			row.alter(&m, &n)
			says(t, m.Addresses(n), row.want...)
		})
	}
}

func TestSettings(t *testing.T) {
	const (
		four   = "proc/sys/net/ipv4/conf/"
		routes = "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT\n"
	)
	fine := "ok sysctl eth0: no setting blocks the VIPs"
	for _, row := range []struct {
		name  string
		files map[string]string
		alter func(*Machine, *Node)
		want  string
	}{
		{"nothing is known", nil, nil, fine},
		{"no answers", map[string]string{four + "all/arp_ignore": "8\n", four + "eth0/arp_ignore": "0"}, nil,
			"problem sysctl eth0: the kernel answers no ARP request on this interface (arp_ignore is 8); sysctl -w net.ipv4.conf.eth0.arp_ignore=0, and write it into /etc/sysctl.d"},
		{"answers in subnets of the interface, of which one has the address", map[string]string{four + "eth0/arp_ignore": "2"}, nil, fine},
		{"answers in subnets of the interface, and the address is in none", map[string]string{four + "eth0/arp_ignore": "2"},
			func(m *Machine, _ *Node) { m.Links[1].Addresses = nil }, "problem sysctl eth0: the kernel answers ARP requests only within..."},
		{"strict, and the way back is by the interface", map[string]string{four + "eth0/rp_filter": "1", "proc/net/route": routes + "eth0\t00000000\t0100000A\t0003\t0\t0\t0\t00000000\t0\t0\t0\n"}, nil, fine},
		{"strict, and the way back is by another", map[string]string{four + "eth0/rp_filter": "1", "proc/net/route": routes + "eth1\t00000000\t0100000A\t0003\t0\t0\t0\t00000000\t0\t0\t0\n"}, nil,
			"warning sysctl eth0: packets from clients behind a router are dropped, because the return route uses another interface (rp_filter is 1); sysctl -w net.ipv4.conf.eth0.rp_filter=2, and write it into /etc/sysctl.d"},
		{"loose for all counts more than strict for one", map[string]string{four + "eth0/rp_filter": "1", four + "all/rp_filter": "2", "proc/net/route": routes + "eth1\t00000000\t0100000A\t0003\t0\t0\t0\t00000000\t0\t0\t0\n"}, nil, fine},
		{"a subnet that would go with its first address", map[string]string{four + "eth0/promote_secondaries": "0", four + "all/promote_secondaries": "0"},
			func(_ *Machine, n *Node) { n.Virtual[0].KeepPrefix = true }, "warning sysctl eth0: taking down a VIP with keep_prefix may remove other addresses of its subnet..."},
		{"bound alone nothing goes with it", map[string]string{four + "eth0/promote_secondaries": "0"}, nil, fine},
		{"no IPv6", map[string]string{"proc/sys/net/ipv6/conf/eth0/disable_ipv6": "1"}, nil, "problem sysctl eth0: IPv6 is turned off there..."},
		{"a link of its own has settings of its own", map[string]string{four + "eth0/arp_ignore": "8"}, func(_ *Machine, n *Node) { n.Virtual[0].Above = true }, fine},
	} {
		t.Run(row.name, func(t *testing.T) {
			m, n := machine(row.files), member()
			if row.alter != nil {
				row.alter(&m, &n)
			}
			says(t, m.Settings(n), row.want)
		})
	}
	m, n := machine(map[string]string{four + "eth0.7/arp_ignore": "8"}), member()
	n.Virtual = []Virtual{{Address: vip4, Link: "eth0.7"}}
	if got := m.Settings(n)[0].Remedy; !strings.HasPrefix(got, "sysctl -w net.ipv4.conf.eth0/7.arp_ignore=0,") {
		t.Errorf("a VLAN: %s", got)
	}
}

func TestManagers(t *testing.T) {
	alone := "ok programs: no other VIP manager is running"
	here := map[string]string{"proc/self/ns/net": "-> net:[1]"}
	program := func(pid, name, space, command string) map[string]string {
		return map[string]string{"proc/" + pid + "/comm": name + "\n", "proc/" + pid + "/ns/net": "-> net:[" + space + "]", "proc/" + pid + "/cmdline": strings.ReplaceAll(command, " ", "\x00")}
	}
	networkd := func(link, file string) map[string]string {
		files := program("8", "systemd-network", "1", "systemd-networkd")
		files["run/systemd/netif/links/2"], files["run/systemd/network/10-netplan-eth0.network"] = link, file
		return files
	}
	const link = "ADMIN_STATE=configured\nNETWORK_FILE=/run/systemd/network/10-netplan-eth0.network\nNETWORK_FILE_DROPINS=\"/etc/systemd/network/10-netplan-eth0.network.d/a.conf\"\n"
	rules := func(_ *Machine, n *Node) { n.Rules = true }
	for _, row := range []struct {
		name  string
		files []map[string]string
		alter func(*Machine, *Node)
		want  []string
	}{
		{"nobody else", []map[string]string{program("1", "systemd", "1", "init")}, nil, []string{alone}},
		{"keepalived with other addresses", []map[string]string{program("7", "keepalived", "1", "keepalived -D"), {keepalivedFile: "virtual_ipaddress {\n 10.0.0.101/24\n}"}}, nil,
			[]string{"warning program keepalived: also manages VIPs (pid 7); check that the program uses none of this node's VIPs and VRRP router ids"}},
		{"keepalived with the same address", []map[string]string{program("7", "keepalived", "1", "keepalived -D"), {keepalivedFile: "virtual_ipaddress {\n 10.0.0.100/24\n}"}}, nil,
			[]string{"problem program keepalived: has 10.0.0.100, too (/etc/keepalived/keepalived.conf); ..."}},
		{"keepalived in a container", []map[string]string{program("7", "keepalived", "2", "keepalived -D")}, nil, []string{alone}},
		{"a daemon that was asked elsewhere", []map[string]string{program("7", "solevip", "1", "/usr/sbin/solevip run -c x"), program("8", "solevip", "1", "solevip doctor")}, nil,
			[]string{"warning program solevip: a daemon is running (pid 7), but with a different run directory; name its --run-dir; if that was deleted, restart the daemon"}},
		{"the daemon", []map[string]string{program("7", "solevip", "1", "/usr/sbin/solevip run -c x")}, func(m *Machine, _ *Node) { m.Daemon = true }, []string{alone}},
		{"the daemon in real time",
			[]map[string]string{program("7", "solevip", "1", "/usr/sbin/solevip run -c x")},
			func(m *Machine, _ *Node) { m.Daemon, m.LacksRealTime = true, func(pid int) bool { return false } },
			[]string{alone}},
		{"the daemon without real time",
			[]map[string]string{program("7", "solevip", "1", "/usr/sbin/solevip run -c x")},
			func(m *Machine, _ *Node) { m.Daemon, m.LacksRealTime = true, func(pid int) bool { return pid == 7 } },
			[]string{alone, "warning priority: the daemon has no real-time priority: on a busy machine it may renew its lease too late; give the daemon CAP_SYS_NICE..."}},
		{"networkd that removes what others configured", []map[string]string{networkd(link, "[Network]\nAddress=10.0.0.5/24\n")}, nil,
			[]string{alone, "warning interface eth0: systemd-networkd removes addresses that it didn't configure whenever it is started or reloaded, as by an update; write KeepConfiguration=yes below [Network] into /etc/systemd/network/10-netplan-eth0.network.d/solevip.conf, and then: networkctl reload"}},
		{"networkd that keeps only what lasts for ever, unlike an address with a deadline", []map[string]string{networkd(link, "[Network]\nKeepConfiguration=static\n")}, nil,
			[]string{alone, "warning interface eth0: systemd-networkd removes addresses..."}},
		{"networkd that leaves it alone", []map[string]string{networkd(link, "[Network]\n"), {"etc/systemd/network/10-netplan-eth0.network.d/a.conf": "# by us\n[Network]\nKeepConfiguration=yes\n"}}, nil,
			[]string{alone, "ok interface eth0: systemd-networkd keeps addresses that it didn't configure"}},
		{"networkd with another interface", []map[string]string{networkd("ADMIN_STATE=unmanaged\n", "")}, nil, []string{alone}},
		{"rules that move, and networkd", []map[string]string{program("7", "systemd-network", "1", "systemd-networkd")}, rules, []string{alone, "warning rules: systemd-networkd removes routing rules that it didn't..."}},
		{"rules that networkd leaves alone", []map[string]string{program("7", "systemd-network", "1", "systemd-networkd"), {"usr/lib/systemd/networkd.conf": "[Network]\nManageForeignRoutingPolicyRules=no\n"}}, rules, []string{alone}},
		{"networkd that ran once", []map[string]string{{"run/systemd/netif/links/2": link}}, nil, []string{alone}},
		{"NetworkManager", []map[string]string{program("7", "NetworkManager", "1", "NetworkManager"), {"run/NetworkManager/devices/2": "[device]\nmanaged=true\n"}}, nil, []string{alone, "ok interface eth0: NetworkManager removes addresses..."}},
	} {
		t.Run(row.name, func(t *testing.T) {
			files := map[string]string{}
			for _, more := range append(row.files, here) {
				for name, text := range more {
					files[name] = text
				}
			}
			m, n := machine(files), member()
			if row.alter != nil {
				row.alter(&m, &n)
			}
			says(t, m.Managers(n), row.want...)
		})
	}
}

func TestPowerKey(t *testing.T) {
	const systemd, bad = "run/systemd/system/x", "warning power button: begins an orderly shutdown (HandlePowerKey is poweroff), which can delay or block fencing by a BMC that presses the button; ..."
	for _, row := range []struct {
		name  string
		files map[string]string
		want  []string
	}{
		{"no systemd", nil, nil},
		{"the default", map[string]string{systemd: "", "etc/systemd/logind.conf": "[Login]\n#HandlePowerKey=ignore\n"}, []string{bad}},
		{"ignored", map[string]string{systemd: "", "etc/systemd/logind.conf": "[Login]\nHandlePowerKey = ignore\n"}, []string{"ok power button: does nothing but cut the power"}},
		{"dropped in after the file, the last by name", map[string]string{systemd: "", "etc/systemd/logind.conf": "[Login]\nHandlePowerKey=ignore\n",
			"usr/lib/systemd/logind.conf.d/90-a.conf": "[Login]\nHandlePowerKey=poweroff", "etc/systemd/logind.conf.d/10-b.conf": "[Login]\nHandlePowerKey=ignore"}, []string{bad}},
		{"dropped in by the system and hidden by the administrator", map[string]string{systemd: "", "etc/systemd/logind.conf": "[Login]\nHandlePowerKey=ignore\n",
			"usr/lib/systemd/logind.conf.d/90-a.conf": "[Login]\nHandlePowerKey=poweroff", "etc/systemd/logind.conf.d/90-a.conf": "# nothing"}, []string{"ok power button: does nothing but cut the power"}},
	} {
		t.Run(row.name, func(t *testing.T) { says(t, machine(row.files).PowerKey(member()), row.want...) })
	}
}

// shipped is how systemd shows packaging/solevip.service, in so far as it matters.
const shipped = `Restart=always
KillMode=process
TimeoutStopUSec=1min 30s
RuntimeDirectoryPreserve=yes
OOMScoreAdjust=-900
CPUSchedulingPolicy=0
ExecMainStatus=0
CPUQuotaPerSecUSec=infinity
LimitNOFILE=524288
CapabilityBoundingSet=cap_chown cap_net_admin cap_net_raw
AmbientCapabilities=
User=
LoadState=loaded
UnitFileState=enabled
`

func TestUnit(t *testing.T) {
	for _, row := range []struct {
		name, old, new string
		stop           time.Duration
		want           []string
	}{
		{"as shipped", "", "", 33 * time.Second, []string{"ok service: solevip.service is set up correctly"}},
		{"none", "LoadState=loaded", "LoadState=not-found", 0, []string{"warning service: there is no unit solevip.service..."}},
		{"systemd's defaults", "KillMode=process", "KillMode=control-group", 0, []string{"warning service: processes that a hook has started, such as a database, are killed with the daemon (KillMode is control-group); write KillMode=process, as packaging/solevip.service does"}},
		{"a long stop that the daemon can announce", "TimeoutStop", "NotifyAccess=main\nTimeoutStop", time.Hour, []string{"ok service: solevip.service is set up correctly"}},
		{"demote hooks that take longer", "", "", 2 * time.Minute, []string{"warning service: the daemon is killed before it has stopped and released its groups (TimeoutStopUSec is 1min 30s); write TimeoutStopSec=121"}},
		{"not at boot", "UnitFileState=enabled", "UnitFileState=disabled", 0, []string{"warning service: the daemon isn't started at boot (UnitFileState is disabled); systemctl enable solevip"}},
		{"no limit", "1min 30s", "infinity", 2 * time.Minute, []string{"ok service: solevip.service is set up correctly"}},
		{"a kernel that has no real time for services", "UnitFileState=enabled", "UnitFileState=enabled\nExecMainStatus=214", 0, []string{"warning service: this kernel lets systemd give no real-time priority, so the daemon is never started (ExecMainStatus is 214); remove CPUSchedulingPolicy..."}},
		{"a user without rights", "User=", "User=solevip", 0, []string{
			"problem service: the daemon may not change the network (AmbientCapabilities lacks cap_net_admin); add CAP_NET_ADMIN to it",
			"problem service: the daemon may not change the network (AmbientCapabilities lacks cap_net_raw); add CAP_NET_RAW to it"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			says(t, Unit(strings.Replace(shipped, row.old, row.new, 1), member(), row.stop), row.want...)
		})
	}
}

// TestTheShippedUnitPassesItsOwnRules holds what is shipped to what is asked of it.
func TestTheShippedUnitPassesItsOwnRules(t *testing.T) {
	b, err := os.ReadFile("../../../packaging/solevip.service")
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range unitRules {
		key, value, set := strings.Cut(r.better, "=")
		if set && key != "LimitNOFILE" && !strings.Contains(string(b), key+"="+value+"\n") {
			t.Errorf("%s is asked for, and not shipped", r.better)
		}
	}
}

func TestFirewall(t *testing.T) {
	closed := func(rules string) string {
		return "table inet filter {\n\tchain input {\n\t\ttype filter hook input priority filter; policy drop;\n\t\tct state established,related counter packets 7 bytes 800 accept\n\t\tiif \"lo\" accept\n" + rules + "\t}\n}\n"
	}
	const (
		fine   = "unknown firewall: not seen to pass in both directions: VRRP and TCP port 7420..."
		noVRRP = "warning firewall: chain input of table inet filter drops packets by default, and no rule accepts VRRP; let IP protocol 112 in from the other members"
		noPort = "warning firewall: chain input of table inet filter drops packets by default, and no rule accepts TCP port 7420; let TCP port 7420 in from the other nodes"
	)
	for _, row := range []struct {
		name, rules string
		want        []string
	}{
		{"none", "", []string{fine}},
		{"open", strings.ReplaceAll(closed(""), "policy drop", "policy accept"), []string{fine}},
		{"closed", closed("\t\ttcp dport { 22, 80 } accept\n\t\tmeta l4proto { icmp, ipv6-icmp } accept\n"), []string{noVRRP, noPort}},
		{"both are let in", closed("\t\tip protocol vrrp accept\n\t\ttcp dport { 22, 7000-7500 } counter packets 0 bytes 0 accept comment \"nodes\"\n"), []string{fine}},
		{"VRRP by number, among others", closed("\t\tmeta l4proto { 47, 112 } accept\n"), []string{noPort}},
		{"another port", closed("\t\tip protocol vrrp accept\n\t\ttcp dport 742 accept\n\t\tudp dport 7420 accept\n"), []string{noPort}},
		{"ports in a set", closed("\t\ttcp dport @friends accept\n"), []string{noVRRP}},
		{"everything from a subnet", closed("\t\tip saddr 10.0.0.0/24 accept\n"), []string{fine}},
		{"what nft can't read", closed("\t\tmeta l4proto tcp xt match \"multiport\" accept\n"), []string{noVRRP}},
		{"closed by its last rule, as firewalld does", strings.ReplaceAll(closed("\t\tjump zones\n\t\treject with icmpx admin-prohibited\n"), "policy drop", "policy accept"), []string{noVRRP, noPort}},
		{"a chain that nothing coming in reaches, as ufw has", closed("\t}\n\tchain limited {\n\t\taccept\n"), []string{noVRRP, noPort}},
		{"a zone that is trusted", closed("\t\tiifname vmap { \"eth0\" : goto trusted, \"eth1\" : drop }\n\t}\n\tchain trusted {\n\t\taccept\n"), []string{fine}},
		{"a drop that isn't the last", strings.ReplaceAll(closed("\t\tct state invalid drop\n"), "policy drop", "policy accept"), []string{fine}},
		{"not for what comes in", strings.ReplaceAll(closed(""), "hook input", "hook forward"), []string{fine}},
		{"our own guard", strings.ReplaceAll(closed(""), "table inet filter", "table inet solevip_orders"), []string{fine}},
		{"bridges", strings.ReplaceAll(closed(""), "table inet filter", "table bridge filter"), []string{fine}},
	} {
		t.Run(row.name, func(t *testing.T) { says(t, machine(nil).Firewall(row.rules, member()), row.want...) })
	}
	legacy := machine(map[string]string{"proc/net/ip_tables_names": "nat\nfilter\n"})
	says(t, legacy.Firewall("", member()), "unknown firewall: the rules of iptables-legacy...")
}

func TestDisk(t *testing.T) {
	fast := []time.Duration{2 * time.Millisecond, time.Millisecond, 3 * time.Millisecond}
	free := "ok disk: 2048 MiB are free for /s"
	for _, row := range []struct {
		name  string
		alter func(*Disk)
		want  []string
	}{
		{"as it should be", func(*Disk) {}, []string{free, "ok disk: a write with fsync takes 2ms, at worst 3ms"}},
		{"one slow write", func(d *Disk) { d.Commits[0] = time.Second }, []string{free, "warning disk: a write with fsync takes 3ms, at worst 1s; 250ms is too slow..."}},
		{"slow", func(d *Disk) { d.Commits = []time.Duration{time.Second} }, []string{free, "problem disk: a write with fsync takes 1s, at worst 1s; ..."}},
		{"the ledger is kept elsewhere", func(d *Disk) { d.Commits = nil }, []string{free}},
		{"nearly full", func(d *Disk) { d.Free, d.Commits = 100<<20, nil }, []string{"warning disk: 100 MiB are free for /s; ..."}},
		{"full", func(d *Disk) { d.Free, d.Commits = 1<<20, nil }, []string{"problem disk: 1 MiB are free for /s; ..."}},
		{"out of inodes", func(d *Disk) { d.FewInodes, d.Commits = true, nil }, []string{"problem disk: 2048 MiB are free for /s, but hardly any inodes; ..."}},
		{"in memory", func(d *Disk) { d.InMemory, d.Commits = true, nil }, []string{"warning disk: /s is in memory..."}},
		{"not tried", func(d *Disk) { d.Err = errors.New("permission denied") }, []string{free, "unknown disk: can't measure the write latency: permission denied"}},
		{"not seen", func(d *Disk) { *d = Disk{Err: errors.New("permission denied")} }, []string{"unknown disk: can't measure the write latency: permission denied"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			d := Disk{Dir: "/s", Free: 2 << 30, Commits: append([]time.Duration{}, fast...), Slow: 250 * time.Millisecond}
			row.alter(&d)
			says(t, d.Judge(), row.want...)
		})
	}
}

func TestWhatWasAsked(t *testing.T) {
	says(t, []Finding{
		Clock(20e-6, false, nil),
		Clock(-0.08, true, nil),
		Clock(0, false, errors.New("no")),
		Guard(true, nil),
		Guard(false, nil),
		Guard(false, fs.ErrPermission),
		Guard(false, errors.New("no fib")),
		Peer{Name: "db2", Address: "10.0.0.6:7420"}.Judge(),
		Peer{Name: "db2", Address: "10.0.0.6:7420", Refused: true, Err: errors.New("x")}.Judge(),
		Peer{Name: "db2", Address: "10.0.0.6:7420", Err: errors.New("connect to db2: i/o timeout")}.Judge(),
		Peer{Name: "db2", Address: "10.0.0.6:7420", Err: api.Problem{What: "the certificate of db2 ended", Remedy: "renew it"}}.Judge(),
		Fence{Node: "db2", Works: true, Found: []string{"ipmi 10.1.0.6 says on"}}.Judge(),
		Fence{Node: "db2", Works: true, Fails: true, Found: []string{"ipmi 10.1.0.6 fails: no answer", "script /x says on"}}.Judge(),
		Fence{Node: "db2", Found: []string{"ipmi 10.1.0.6 fails: no answer"}}.Judge(),
		Watchdog("/dev/watchdog", nil),
		Watchdog("/dev/watchdog", api.Problem{What: "another program has it", Remedy: "give it another device"}),
	},
		"ok clock: runs at the right rate (20 ppm)",
		"warning clock: is being slewed quickly (-80000 ppm)...",
		"unknown clock: can't check whether the clock is being slewed: no",
		"ok kernel: supports the nftables rules that guard the VIPs, and no other program can remove them",
		"ok kernel: supports the nftables rules that guard the...",
		"unknown kernel: can't check for nftables support: permission denied; run as root",
		"problem kernel: no fib; ...",
		"ok peer db2: responds at 10.0.0.6:7420, and accepts this node",
		"warning peer db2: the daemon is not running: nothing listens at 10.0.0.6:7420; start the daemon",
		"problem peer db2: connect to db2: i/o timeout; check that the machine is up, that 10.0.0.6:7420 is its address, and that no firewall drops the port",
		"problem peer db2: the certificate of db2 ended; renew it",
		"ok fence db2: ipmi 10.1.0.6 says on",
		"warning fence db2: only some of the fence devices work: ipmi 10.1.0.6 fails: no answer, script /x says on; ...",
		"problem fence db2: no fencing level works: ipmi 10.1.0.6 fails: no answer; ...",
		"ok watchdog /dev/watchdog: can be armed",
		"problem watchdog /dev/watchdog: another program has it; give it another device",
	)
}

func TestDaemon(t *testing.T) {
	mysql := api.Group{Name: "mysql", Protection: "fence", Held: true}
	s := api.Status{Node: "db1", Version: "1", Quorum: true, Leader: "arb", Groups: []api.Group{mysql}}
	says(t, Daemon(s, "1", nil), "ok daemon: runs as db1; quorum, Raft leader arb", "ok file: no node is known to run with a different configuration")

	says(t, Daemon(s, "2", nil), "ok daemon: runs as db1...", "ok file...",
		"warning daemon: has version 1, but this command has version 2; "+
			"solevip reload, on one node after the other")
	s.Certificates = []api.Certificate{{Section: "cluster.tls", Warning: "it ends; renew it"}}
	says(t, Certificates(s.Certificates), "warning certificate cluster.tls: it ends; renew it")
	says(t, Certificates([]api.Certificate{{Section: "cluster.tls", Ends: "2028-01-01T00:00:00Z"}}), "ok certificate cluster.tls: is valid until 2028-01-01T00:00:00Z")

	s = api.Status{Node: "db1", Version: "1", Groups: []api.Group{mysql}}
	says(t, Daemon(s, "1", nil), "problem daemon: has no quorum...")
	s.Groups[0].Protection = "vrrp"
	says(t, Daemon(s, "1", nil), "ok daemon: runs as db1")
}
