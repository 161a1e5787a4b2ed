package systemd

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/doctor"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

// firewall is one way to keep a machine's rules. Each lets ssh in, and keeps port 8080 closed.
type firewall struct {
	install string // leaves it running
	block   int    // of the manual, which opens it for solevip
	closes  string // stops adverts until the next reload
	reloads string
}

const aptInstall = "DEBIAN_FRONTEND=noninteractive apt-get install -y "

var (
	firewalld = firewall{
		install: aptInstall + "firewalld; systemctl start firewalld",
		closes:  "firewall-cmd --remove-protocol=vrrp",
		reloads: "firewall-cmd --reload; firewall-cmd --complete-reload; systemctl restart firewalld",
	}
	ufw = firewall{
		install: aptInstall + "ufw; ufw allow ssh; ufw --force enable", block: 1,
		closes:  "iptables -D ufw-user-input -p vrrp -j ACCEPT",
		reloads: "ufw reload; systemctl restart ufw",
	}
	persistent = firewall{
		install: aptInstall + "iptables-persistent; iptables -P INPUT ACCEPT; iptables -F; iptables -A INPUT -p tcp --dport 8080 -j DROP", block: 2,
		closes:  "iptables -I INPUT -p vrrp -j DROP",
		reloads: "netfilter-persistent reload; systemctl restart netfilter-persistent",
	}
)

// TestFirewalls follows docs/install.md. Whatever a firewall does, the address stays and the
// machine keeps its own rules.
func TestFirewalls(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.Firewalls))
	t.Parallel()
	s := newSite(t, engine{kind: nspawn.Firewalls, unit: "nftables.service"})
	for _, step := range []struct {
		name string
		do   func(*site)
	}{
		{"README behind firewalld and ufw", func(s *site) { s.setUp("db1", firewalld); s.setUp("db2", ufw); s.followREADME() }},
		{"waiting clients", (*site).releaseWaitingClients},
		{"firewalld", func(s *site) { s.reloadAndReboot("db1", firewalld) }},
		{"ufw", func(s *site) { s.reloadAndReboot("db2", ufw) }},
		{"netfilter-persistent", func(s *site) {
			s.run("db2", "ufw --force disable; apt-get purge -y ufw")
			s.setUp("db2", persistent)
			s.reloadAndReboot("db2", persistent)
		}},
		{"a saved ruleset", (*site).saveRuleset},
	} {
		if !t.Run(step.name, func(t *testing.T) { s.play(t, step.do) }) {
			return
		}
	}
}

func (s *site) firewallBlock(i int) string {
	return manual.Blocks(s.t, "docs/install.md", "Firewalls", "sh", 3)[i]
}

func (s *site) setUp(node string, f firewall) {
	s.run(node, f.install)
	s.run(node, s.firewallBlock(f.block))
}

func (s *site) reloadAndReboot(node string, f firewall) {
	before := s.hold(node)
	const guard = "nft -a list table inet solevip_orders | head -n 1" // a new table has a new handle
	table := s.run(node, guard)
	s.run(node, f.closes)
	s.await("doctor names the firewall", func() error {
		found := s.findings(node)
		if !slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Code == problem.FirewallRule }) {
			return fmt.Errorf("%+v", found)
		}
		return nil
	})
	s.run(node, f.reloads)
	s.expectFirewall(node)
	if after := s.hold(node); after != before || s.run(node, guard) != table {
		s.t.Errorf("epoch %d became %d, and the guard %q became %q", before, after, table, s.run(node, guard))
	}
	s.reboot(node)
	s.hold(node)
	s.expectFirewall(node)
}

// releaseWaitingClients moves the VIP to each of the two firewalls, while a client behind ufw waits.
// Without a database, only the new holder's tickle can end that connection.
func (s *site) releaseWaitingClients() {
	s.run(nspawn.Client, ufw.install)
	s.run("db1", "firewall-cmd --add-port=8081/tcp")
	s.run("db2", "ufw allow 8081/tcp")
	for _, move := range [][2]string{{"db1", "db2"}, {"db2", "db1"}} {
		s.hold(move[0])
		s.run(move[0], "systemd-run --unit waited-for python3 -m http.server 8081")
		s.await("the server listens", func() error { return s.onAll(move[:1], "ss -Hltn | grep :8081") })
		s.run(nspawn.Client, "systemd-run --collect --unit waiting bash -c 'cat </dev/tcp/10.0.0.100/8081'; sleep 3; systemctl is-active waiting")
		s.hold(move[1])
		s.await("the client is released", func() error { return s.onAll([]string{nspawn.Client}, "! systemctl -q is-active waiting") })
	}
}

// saveRuleset saves the holder's ruleset the usual way, with the guard in it.
func (s *site) saveRuleset() {
	const node = "db1"
	s.run(node, `systemctl disable --now firewalld; systemctl enable --now nftables
		nft add rule inet filter input tcp dport 8080 drop`)
	s.hold(node)
	s.run(node, "{ echo 'flush ruleset'; nft list ruleset; } | tee /root/saved.nft >/etc/nftables.conf")
	const guard = "nft -a list table inet solevip_orders | head -n 1" // a new table has a new handle
	before := s.run(node, guard)
	s.run(node, "systemctl reload nftables; systemctl restart nftables; cmp /root/saved.nft /etc/nftables.conf")
	s.expectFirewall(node)
	owned := strings.Contains(s.run(node, "nft list ruleset"), "flags owner") // otherwise the flush removes it
	if after := s.run(node, guard); owned && after != before {
		s.t.Errorf("the guard %q became %q", before, after)
	}

	// The user's own commands stay in force. These are Red Hat's, and the file has changed.
	s.run(node, `mkdir /etc/systemd/system/nftables.service.d
		cat >/etc/systemd/system/nftables.service.d/mine.conf <<-'END'
			[Service]
			ExecReload=
			ExecReload=/usr/sbin/nft \
				'flush ruleset; include "/etc/other.nft";'
		END
		{ cat /root/saved.nft; echo 'table inet added {}'; } >/etc/other.nft
		systemctl daemon-reload; systemctl reload nftables; nft list table inet added`)
	s.expectFirewall(node)

	// Without this line, which older kernels don't list, a loaded copy would outlast nft.
	s.run(node, "sed -i '/^\\tflags owner/d' /etc/nftables.conf")
	s.reboot(node)
	s.hold(node)
	s.expectFirewall(node)
	if strings.Contains(s.journal(node, "-b", "--unit=solevip"), "saved copy of the nftables guard") {
		s.t.Error("the saved copy of the guard was loaded at boot")
	}
}

// hold moves the group to a node, and returns the epoch once the address answers from there.
func (s *site) hold(node string) (epoch uint64) {
	s.t.Helper()
	s.await("the group is on "+node, func() error {
		out, err := s.try(node, "solevip status -o json")
		var status api.Status
		if err != nil || json.Unmarshal([]byte(out), &status) != nil {
			return fmt.Errorf("%v: %s", err, out)
		}
		if g := status.Groups[0]; g.Held && g.Holder == node {
			epoch = g.Epoch
			return s.onAll([]string{nspawn.Client}, "ping -c 1 -W 1 10.0.0.100")
		}
		out, err = s.try(node, "solevip switchover orders --to "+node)
		return fmt.Errorf("switchover: %v: %s", err, out)
	})
	return epoch
}

// expectFirewall checks that a node's own rules are in force, and that doctor has no fault to find with them.
func (s *site) expectFirewall(node string) {
	s.t.Helper()
	s.expectClosed(node)
	s.await("doctor is content with the firewall of "+node, func() error {
		found := slices.DeleteFunc(s.findings(node), func(f doctor.Finding) bool { return !strings.Contains(f.About, "firewall") })
		if doctor.Worst(found) != doctor.OK {
			return fmt.Errorf("%+v", found)
		}
		return nil
	})
}

// expectClosed has a server listen at port 8080, which only the node itself may reach.
func (s *site) expectClosed(node string) {
	s.t.Helper()
	const connect = "timeout 1 bash -c '</dev/tcp/%s/8080'"
	s.run(node, `systemctl -q is-active listener || systemd-run --unit listener python3 -m http.server 8080`)
	s.await("the server listens", func() error { return s.onAll([]string{node}, "ss -Hltn | grep :8080") })
	s.await("firewalld has loaded its rules", func() error { // its unit is active before that
		return s.onAll([]string{node}, "! systemctl -q is-enabled firewalld || firewall-cmd --state")
	})
	if _, err := s.try(nspawn.Client, fmt.Sprintf(connect, node)); err == nil {
		s.t.Errorf("%s has lost its own rules:\n%s", node, s.run(node, "nft list ruleset"))
	}
}

func (s *site) findings(node string) []doctor.Finding {
	s.t.Helper()
	var report struct{ Findings []doctor.Finding }
	s.must(json.Unmarshal([]byte(s.run(node, "solevip doctor -o json 2>/dev/null || true")), &report))
	return report.Findings
}
