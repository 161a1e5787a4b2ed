package exposure

import (
	"net/netip"
	"strings"
	"testing"
)

func set(text string) Set {
	var all []netip.Addr
	for a := range strings.FieldsSeq(strings.ReplaceAll(text, "*", "0.0.0.0 ::")) {
		all = append(all, netip.MustParseAddr(a))
	}
	return Of(all...)
}

func TestDecide(t *testing.T) {
	const node, vip, other, local = "10.0.0.5", "10.0.0.100", "192.0.2.5", "127.0.0.1"
	const narrow, withOther = "loopback, 10.0.0.5, 10.0.0.100", "loopback, 10.0.0.5, 10.0.0.100, 192.0.2.5"
	wild := func(source Source, own string, stored *Policy) Facts {
		return Facts{Wildcard: true, Bound: Everywhere(), Source: source, Own: set(own), Stored: stored}
	}
	used := func(f Facts, at string) Facts { f.InUse = set(at); return f }
	for _, row := range []struct {
		name     string
		facts    Facts
		allowed  string // "" if the server stays as it is
		widen    bool
		inTheWay string
	}{
		{"the package's loopback", Facts{Bound: set(local), Own: set(local)}, narrow, true, ""},
		{"no address at all", Facts{}, narrow, true, ""},
		{"a client came through mariadb.socket", used(Facts{Bound: set(local)}, other), withOther, true, ""},
		{"a list without the VIP keeps its addresses", Facts{Bound: set(node + " " + other)}, withOther, true, ""},
		{"a sufficient list", Facts{Bound: set(node + " " + vip)}, "", false, ""},
		{"all of IPv4 is sufficient", Facts{Bound: set("0.0.0.0")}, "", false, ""},
		{"all of IPv6 gains only what is needed", Facts{Bound: set("::")}, narrow + ", every IPv6 address", true, ""},
		{"the operator's wildcard", wild(Operator, "*", nil), "", false, ""},
		{"the operator's ALTER SYSTEM is recorded", wild(Either, local, nil), "every address", false, ""},
		{"and stays", wild(Solevip, local, &Policy{Kept: Everywhere()}), "every address", false, ""},
		{"until it becomes a list", Facts{Bound: set(other), Stored: &Policy{Kept: Everywhere()}}, withOther, true, ""},
		{"an interrupted db init", wild(Either, local, &Policy{}), narrow, false, ""},
		{"release 0.5.0's wildcard", used(wild(Solevip, local, nil), vip+" "+local), narrow, false, ""},
		{"with a client elsewhere", used(wild(Solevip, local, nil), other), "", false, other},
		{"whose address the operator names", used(wild(Solevip, other, nil), other), withOther, false, ""},
		{"with the operator's wildcard, too", wild(Solevip, "0.0.0.0", nil), "", false, ""},
		{"an address that left the operator's file", wild(Solevip, local, &Policy{Own: set(other)}), narrow, false, ""},
		{"attached before a restart", wild(Solevip, local, &Policy{Detached: true}), narrow, true, ""},
		{
			"a former VIP in the list from db detach",
			Facts{Bound: set(node + " " + other), Stored: &Policy{Cluster: set(other), Detached: true}},
			narrow, true, "",
		},
	} {
		row.facts.Cluster, row.facts.Required = set(node+" "+vip), set(node+" "+vip)
		d, allowed := Decide(row.facts), ""
		if d.Policy != nil {
			allowed = d.Policy.Allowed().String()
		}
		if allowed != row.allowed || d.Widen != row.widen || d.InTheWay.String() != row.inTheWay {
			t.Errorf("%s: allowed %q, widen %t, in the way %q", row.name, allowed, d.Widen, d.InTheWay)
		}
	}
}

func TestListHasOnlyWhatAServerCanBind(t *testing.T) {
	p := Policy{Own: set("127.0.1.1"), Cluster: set("10.0.0.5 fe80::1 fd00::100 ::ffff:10.0.0.5")}
	for hasIPv6, want := range map[bool]string{
		true: "10.0.0.5,127.0.0.1,127.0.1.1,::1,fd00::100", false: "10.0.0.5,127.0.0.1,127.0.1.1",
	} {
		if got := strings.Join(p.List(hasIPv6).Names(), ","); got != want {
			t.Errorf("with IPv6 %t: %s", hasIPv6, got)
		}
	}
}
