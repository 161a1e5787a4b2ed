package doctor

import (
	"errors"
	"io/fs"
	"net/netip"
	"testing"

	"github.com/solevip/solevip/api"
)

func TestFirewallIsJudgedByPackets(t *testing.T) {
	chain := func(hook, rule string) string {
		return "table inet fw {\n\tchain c {\n\t\ttype filter hook " + hook + " priority filter; policy accept;\n\t\t" + rule + "\n\t}\n}\n"
	}
	const against = " firewall: chain c of table inet fw has a rule against "
	passed, noVRRP := Tried{Adverts: OK, Port: OK}, chain("input", "ip protocol vrrp counter packets 1 bytes 40 drop")
	for _, row := range []struct {
		name, rules string
		tried       Tried
		want        string
	}{
		{"all passed", "", passed, "ok firewall..."},
		{"a rule against strangers", chain("input", "ip saddr != 10.0.0.0/24 tcp dport 7420 drop"), passed, "ok firewall..."},
		{"dropped elsewhere", "", Tried{Adverts: Problem, Port: OK}, "unknown firewall: not seen to pass in both directions: VRRP; ..."},
		{"not tried", noVRRP, Tried{}, "warning" + against + "VRRP: ip protocol vrrp drop; ..."},
		{"no reply", noVRRP, Tried{Adverts: Warning}, "problem" + against + "VRRP..."},
		{"a tracked reply proves less", noVRRP, Tried{OK, OK, true}, "warning" + against + "VRRP..."},
		{"on the way out", chain("output", "tcp sport 7420 reject"), Tried{Port: Problem}, "problem" + against + "TCP port 7420..."},
		{"others' packets", chain("forward", "tcp dport 7420 drop"), Tried{}, "unknown firewall..."},
		{"a comment", chain("input", `tcp dport 7420 accept comment "never drop"`), Tried{}, "unknown firewall..."},
	} {
		t.Run(row.name, func(t *testing.T) {
			m := machine(nil)
			m.Tried = row.tried
			says(t, m.Firewall(row.rules, member()), row.want)
		})
	}
}

func TestWhatWasNotTriedIsNotOK(t *testing.T) {
	says(t, Adverts{Members: []string{"db2"}, Err: fs.ErrPermission}.Judge(), "unknown adverts...")
	says(t, []Finding{
		Callback{Peer: "db2", Err: errors.New("an older release")}.Judge(),
		Callback{Peer: "db2", Failure: "refused", Refused: true}.Judge(),
		Callback{Peer: "db2", Failure: "timeout"}.Judge(),
		Peer{Name: "etcd", Unproved: true}.Judge(),
		Port{Peer: "db2", Err: errors.New("timeout")}.Judge(),
	}, "unknown peer db2...", "unknown peer db2...", "problem peer db2...", "unknown peer etcd...", "problem peer db2...")
	says(t, Disk{Dir: "/s", Measured: true, Err: fs.ErrPermission}.Judge(), "problem disk: 0 MiB are free...", "unknown disk...")
}

func TestPlatform(t *testing.T) {
	m := machine(nil)
	says(t, m.Platform(member()))
	m.Links = append(m.Links, Link{Name: kubeLink, Index: 3})
	says(t, m.Platform(member()), "warning program kube-proxy: runs in IPVS mode...")
	m.Links[1].InfiniBand, m.Links[2].Addresses = true, []netip.Prefix{netip.PrefixFrom(vip4, 32)}
	says(t, m.Platform(member()), "problem interface eth0: is IP over InfiniBand...", "problem program kube-proxy: puts 10.0.0.100 on kube-ipvs0...")
}

// The primary leaves the readers' group to its standby, but takes it when that is gone.
func TestPrimaryIsEligibleForReaders(t *testing.T) {
	var r report
	r.Node, r.Groups = "db1", []api.Group{{Name: "readers", Role: "fault", Reason: "db2 serves the readers"}}
	says(t, r.ineligible(), "warning group readers: this node can't take over now...")
	r.Groups[0].Candidates = []api.Candidate{{Node: "db1", CanTakeOver: true}}
	says(t, r.ineligible())
}
