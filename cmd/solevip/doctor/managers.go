package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/internal/problem"
)

// rivals are programs that move addresses, too, as the kernel calls them (15 characters at most).
var rivals = []string{"keepalived", "ucarp", "vip-manager", "kube-vip", "pacemakerd", "heartbeat"}

const keepalivedFile = "etc/keepalived/keepalived.conf"

// Managers judges who else has a hand in the addresses: other programs that move them, and those that configure the interfaces.
func (m Machine) Managers(n Node) []Finding {
	var out []Finding
	running := m.processes()
	for _, p := range running {
		about := "program " + p.name
		daemon := p.daemon() && !m.Daemon
		rival := slices.Contains(rivals, p.name) && len(n.Virtual) > 0
		switch {
		case !daemon && !rival:
		case p.hidden:
			out = append(out, unchecked(about, fmt.Sprintf("is running (pid %d), perhaps in another network namespace", p.pid), "run as root"))
		case daemon:
			out = append(out, fault(Warning, problem.NoDaemon, about, fmt.Sprintf("a daemon is running (pid %d), but with a different run directory", p.pid), "name its --run-dir; if that was deleted, restart the daemon"))
		case p.name == "keepalived" && m.listed(n) != "":
			out = append(out, fault(Problem, problem.OtherManager, about,
				fmt.Sprintf("has %s, too (/%s)", m.listed(n), keepalivedFile),
				"two managers of one VIP undo each other's work, or have it up twice: "+
					"systemctl mask --now keepalived || systemctl disable --now keepalived"))
		default:
			out = append(out, fault(Warning, problem.OtherManager, about, fmt.Sprintf("also manages VIPs (pid %d)", p.pid), "check that the program uses none of this node's VIPs and VRRP router ids"))
		}
	}
	if len(out) == 0 && len(n.Virtual) > 0 {
		out = append(out, passed("programs", "no other VIP manager is running"))
	}
	for _, p := range running {
		if m.Daemon && p.daemon() && m.LacksRealTime != nil && m.LacksRealTime(p.pid) {
			out = append(out, fault(Warning, problem.UnitSetting, "priority", "the daemon has no real-time priority: on a busy machine it may renew its lease too late",
				"give the daemon CAP_SYS_NICE or LimitRTPRIO=10; "+
					"if a container or the kernel still refuses real time, raise the unit's CPUWeight"))
		}
	}
	runs := func(name string) bool {
		return slices.ContainsFunc(running, func(p process) bool { return p.name == name })
	}
	networkd, manager := runs("systemd-network"), runs("NetworkManager") // the kernel has room for 15 letters
	for _, name := range n.links() {
		out = append(out, m.configured(m.link(name), networkd, manager)...)
	}
	if n.Rules && networkd && !isNo(m.systemd("networkd.conf")["Network.ManageForeignRoutingPolicyRules"]) {
		out = append(out, fault(Warning, problem.OtherManager, "rules", "systemd-networkd removes routing rules that it didn't make whenever it is started or reloaded",
			"write ManageForeignRoutingPolicyRules=no below [Network] into /etc/systemd/networkd.conf, and restart systemd-networkd"))
	}
	return out
}

// listed is an address of the node's that keepalived has, or "".
func (m Machine) listed(n Node) string {
	words := strings.FieldsFunc(m.read(keepalivedFile), func(r rune) bool { return strings.ContainsRune(" \t\n/{}", r) })
	for _, v := range n.Virtual {
		if slices.Contains(words, v.Address.String()) {
			return v.Address.String()
		}
	}
	return ""
}

// process is a running program.
type process struct {
	pid    int
	name   string
	args   [2]string
	hidden bool // where it runs isn't for us to know
}

func (p process) daemon() bool { return p.name == "solevip" && p.args[1] == "run" }

// processes are those of this network namespace, once for each name.
func (m Machine) processes() []process {
	own, _ := fs.ReadLink(m.Files, "proc/self/ns/net")
	var out []process
	entries, _ := fs.ReadDir(m.Files, "proc")
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		dir := path.Join("proc", e.Name())
		namespace, err := fs.ReadLink(m.Files, path.Join(dir, "ns/net"))
		p := process{pid: pid, name: m.read(path.Join(dir, "comm")), hidden: errors.Is(err, fs.ErrPermission)}
		if !p.hidden && namespace != own {
			continue
		}
		copy(p.args[:], strings.Split(m.read(path.Join(dir, "cmdline")), "\x00"))
		if !slices.ContainsFunc(out, func(o process) bool { return o.name == p.name && o.args[1] == p.args[1] }) {
			out = append(out, p)
		}
	}
	return out
}

// configured says which of the two that run configures an interface, and whether it takes away what others put there. What they
// note in /run stays when they end.
func (m Machine) configured(l Link, networkd, manager bool) []Finding {
	about, index := "interface "+l.Name, strconv.Itoa(l.Index)
	link, device := map[string]string{}, map[string]string{}
	settings(link, m.read("run/systemd/netif/links/"+index))
	settings(device, m.read("run/NetworkManager/devices/"+index))
	file := link["NETWORK_FILE"]
	switch {
	case networkd && file != "":
		network := map[string]string{}
		for _, f := range append([]string{file}, strings.Split(link["NETWORK_FILE_DROPINS"], ":")...) {
			if f != "" {
				settings(network, m.read(f))
			}
		}
		if keep := network["Network.KeepConfiguration"]; !isYes(keep) {
			return []Finding{fault(Warning, problem.OtherManager, about, "systemd-networkd removes addresses that it didn't configure whenever it is started or reloaded, as by an update",
				fmt.Sprintf("write KeepConfiguration=yes below [Network] into /etc/systemd/network/%s.d/solevip.conf, and then: networkctl reload", path.Base(file)))}
		}
		return []Finding{passed(about, "systemd-networkd keeps addresses that it didn't configure")}
	case manager && isYes(device["device.managed"]):
		return []Finding{passed(about, "NetworkManager removes addresses that it didn't configure only when a connection is reactivated; solevip restores the VIPs at once")}
	}
	return nil
}
