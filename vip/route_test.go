package vip

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

var (
	elsewhere4 = netip.MustParsePrefix("198.18.0.0/15")
	elsewhere6 = netip.MustParsePrefix("2001:db8:5::/48")
)

// directed has the group db with routes and rules.
func directed(o *Options) {
	o.Routes = map[string][]Route{"db": {
		{To: elsewhere4, Via: client4, Source: vip4},
		{To: netip.MustParsePrefix("198.51.100.0/24"), Kind: Blackhole, Metric: 7},
		{To: netip.MustParsePrefix("0.0.0.0/0"), Via: client4, Interface: "wire", Table: 1000},
		{To: netip.MustParsePrefix("203.0.113.0/24"), Interface: "wire"},
		{To: elsewhere6, Via: client6, Source: vip6},
		{To: netip.MustParsePrefix("::/0"), Kind: Prohibit, Table: 77},
	}}
	o.Rules = map[string][]Rule{"db": {
		{From: netip.PrefixFrom(vip4, 32), Table: 1000, Priority: 100},
		{Six: true, To: elsewhere6, Mark: 5, Table: 77, Priority: 101},
		{Mark: 9, In: "wire", Out: "lo", Table: 1000, Priority: 102},
	}}
}

// wayLines are the lines of ip that show what directed asks for.
var wayLines = []string{
	"198.18.0.0/15 via 10.99.0.2 dev wire proto 112 src 10.99.0.100",
	"blackhole 198.51.100.0/24 proto 112 metric 7",
	"default via 10.99.0.2 dev wire table 1000 proto 112",
	"203.0.113.0/24 dev wire proto 112 scope link",
	"2001:db8:5::/48 via fd99::2 dev wire proto 112 src fd99::100 metric 1024",
	"prohibit default dev lo table 77 proto 112 metric 1024",
	"100:	from 10.99.0.100 lookup 1000 proto 112",
	"101:	from all to 2001:db8:5::/48 fwmark 0x5 lookup 77 proto 112",
	"102:	from all fwmark 0x9 iif wire oif lo lookup 1000 proto 112",
}

// ways lists which of the lines the node shows, by number.
func (s *stage) ways() string {
	s.t.Helper()
	shown := ""
	for _, family := range []string{"-4", "-6"} {
		shown += s.onNode("ip", family, "route", "show", "table", "all") + s.onNode("ip", family, "rule")
	}
	var found []int
	for i, want := range wayLines {
		if hasLine(shown, "", want) {
			found = append(found, i)
		}
	}
	if n := strings.Count(shown, "proto 112"); n != len(found) {
		s.t.Errorf("%d lines of ours, %d as wanted:\n%s", n, len(found), shown)
	}
	return fmt.Sprint(found)
}

const allWays, noWays = "[0 1 2 3 4 5 6 7 8]", "[]"

func TestWaysMoveWithTheGroup(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(directed)
	if got := s.ways(); got != noWays {
		t.Errorf("before the first permit: %s", got)
	}
	for range 2 { // the second time it is an extension
		s.bind(k, "db", time.Minute)
		if got := s.ways(); got != allWays {
			t.Errorf("bound: %s", got)
		}
	}
	if changes := s.reconcile(k); len(changes) > 0 {
		t.Errorf("nothing differs, but Reconcile did %v", changes)
	}
	// What leaves by the route has the address as its source.
	if got := s.onNode("ip", "route", "get", "198.18.0.1"); !strings.Contains(got, "src 10.99.0.100") {
		t.Errorf("the way there: %s", got)
	}
	if err := k.Unbind("db"); err != nil {
		t.Fatal(err)
	}
	if got := s.ways(); got != noWays {
		t.Errorf("after Unbind: %s", got)
	}
}

// When the daemon dies, what has an IPv4 address of the group as its source goes with the address; the rest waits for the next start.
func TestWaysAfterACrash(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(directed)
	until := s.bind(k, "db", time.Second).Until()
	k.disconnect()
	awaitClosed()
	within(t, tier.Limit(5*time.Second), "the addresses are off the link", func() bool { return !s.has(vip4) && !s.has(vip6) && s.now() > until })
	for _, family := range []string{"-4", "-6"} {
		if got := s.onNode("ip", family, "route", "show", "table", "all"); strings.Contains(got, "src "+vip4.String()) || strings.Contains(got, "src "+vip6.String()) {
			t.Errorf("a lost address is still a source:\n%s", got)
		}
	}
	s.onNode("nft", "add", "table", "inet", "solevip_other") // so that only what is known to be ours is swept
	same := s.kernel(directed)
	if err := same.Sweep(nil); err != nil {
		t.Fatal(err)
	}
	if got := s.ways(); got != noWays {
		t.Errorf("after Sweep with the same file: %s", got)
	}
	s.onNode("nft", "delete", "table", "inet", "solevip_other")
	s.bind(same, "db", 300*time.Millisecond)
	same.disconnect()
	other := s.kernel(func(o *Options) { // the next start, with another file
		directed(o)
		o.Routes["db"], o.Rules["db"] = o.Routes["db"][:2], nil
	})
	if err := other.Sweep(nil); err != nil {
		t.Fatal(err)
	}
	if got := s.ways(); got != noWays {
		t.Errorf("after Sweep: %s", got)
	}
}

// The permit runs out under a daemon that lives: it takes the ways away itself.
func TestWaysLapse(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(directed)
	until := s.bind(k, "db", 300*time.Millisecond).Until()
	within(t, patience, "the permit's end", func() bool { return s.now() > until })
	s.reconcile(k)
	if got := s.ways(); got != noWays {
		t.Errorf("after the permit's end: %s", got)
	}
}

// A daemon that restarts in time leaves the ways where they are.
func TestWaysAreAdopted(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(directed)
	s.bind(k, "db", time.Minute)
	k.disconnect()
	next := s.kernel(directed)
	if err := next.Sweep([]string{"db"}); err != nil {
		t.Fatal(err)
	}
	if got := s.ways(); got != allWays {
		t.Errorf("after Sweep: %s", got)
	}
	s.bind(next, "db", time.Minute)
	if got := s.ways(); got != allWays {
		t.Errorf("after Bind: %s", got)
	}
}

func TestReconcileFixesRoutesAndRules(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, tt := range []struct {
		name  string
		bound bool
		spoil string
		want  string
	}{
		{"route deleted", true, "route del 198.18.0.0/15", "restored db route 198.18.0.0/15 via 10.99.0.2"},
		{"rule deleted", true, "rule del pref 102", "restored db rule 102: fwmark 0x9 iif wire oif lo table 1000"},
		{"route of a table flushed", true, "route flush table 1000", "restored db route 0.0.0.0/0 via 10.99.0.2 dev wire table 1000"},
		{"route without a permit", false, "route add blackhole 198.51.100.0/24 proto 112 metric 7", "removed db route blackhole 198.51.100.0/24 metric 7"},
		{"rule without a permit", false, "rule add from 10.99.0.100 table 1000 pref 100 protocol 112", "removed db rule 100: from 10.99.0.100/32 table 1000"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t)
			k := s.kernel(directed)
			want := noWays
			if tt.bound {
				s.bind(k, "db", time.Minute)
				want = allWays
			}
			s.onNode(append([]string{"ip"}, strings.Fields(tt.spoil)...)...)
			if got := fmt.Sprint(s.reconcile(k)); got != "["+tt.want+"]" {
				t.Errorf("Reconcile did %v, want %s", got, tt.want)
			}
			if got := s.ways(); got != want {
				t.Errorf("ways %s, want %s", got, want)
			}
		})
	}
}

// Others' routes are neither replaced nor taken away, nor those of another cluster in the same namespace.
func TestOthersWaysStay(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	s.onNode("ip", "route", "add", "198.18.0.0/15", "via", "10.99.0.3", "dev", "wire")
	s.onNode("ip", "route", "add", "192.0.2.0/24", "via", "10.99.0.3", "dev", "wire", "proto", "112")
	k := s.kernel(directed)
	err := k.Bind(s.permit("db", time.Minute))
	if err == nil || !strings.Contains(err.Error(), "another metric") || len(FailedGroups(err)) != 1 {
		t.Errorf("Bind: %v", err)
	}
	if err := k.Unbind("db"); err != nil {
		t.Fatal(err)
	}
	s.onNode("nft", "add", "table", "inet", "solevip_other")
	k.disconnect()
	if err := s.kernel(directed).Sweep(nil); err != nil {
		t.Fatal(err)
	}
	got := s.onNode("ip", "route")
	for _, want := range []string{"198.18.0.0/15 via 10.99.0.3", "192.0.2.0/24 via 10.99.0.3"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %s in\n%s", want, got)
		}
	}
}

func TestWayOptionsTellEveryMistake(t *testing.T) {
	p := netip.MustParsePrefix
	o := Options{
		Name: "x", Clock: func() time.Duration { return 0 }, Addresses: map[string][]Address{"db": addrs["db"]},
		Routes: map[string][]Route{
			"db": {
				{To: p("10.0.0.1/8"), Via: client4}, {To: elsewhere4, Via: client6}, {To: elsewhere4, Kind: Blackhole, Via: client4}, {To: elsewhere4},
				{To: elsewhere4, Via: client4},
			},
			"web": {{To: elsewhere4, Via: client4}},
		},
		Rules: map[string][]Rule{"db": {{From: elsewhere6, Table: 5, Priority: 5}, {Priority: 5}}},
	}
	err := o.check()
	for _, want := range []string{
		"10.0.0.1/8 via 10.99.0.2: the destination", "the next hop and the source must be", "takes no next hop", "needs a next hop or", "group web: routes or rules of a group",
		"can't mix IPv4 and IPv6", "needs a table and a priority",
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("no %q in: %v", want, err)
		}
	}
}

// TestRouteWithSeveralNextHops comes and goes as one, and isn't taken for another.
func TestRouteWithSeveralNextHops(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	second4, second6 := client4.Next(), client6.Next()
	k := s.kernel(func(o *Options) {
		o.Routes = map[string][]Route{"db": {
			{To: elsewhere4, Hops: []Hop{{Via: client4, Weight: 1}, {Via: second4, Interface: "wire", Weight: 3}}},
			{To: elsewhere6, Hops: []Hop{{Via: client6, Interface: "wire", Weight: 1}, {Via: second6, Interface: "wire", Weight: 1}}},
		}}
	})
	for range 2 { // the second time nothing is to be done
		s.bind(k, "db", time.Minute)
	}
	for family, hop := range map[string]string{"-4": second4.String() + " dev wire weight 3", "-6": "via " + second6.String()} {
		if shown := s.onNode("ip", family, "route"); strings.Count(shown, "nexthop") != 2 || !strings.Contains(shown, hop) {
			t.Errorf("bound: %s", shown)
		}
	}
	if changes, err := k.Reconcile(); err != nil || len(changes) > 0 {
		t.Errorf("reconciled: %v, %v", changes, err)
	}
	if err := k.Unbind("db"); err != nil {
		t.Error(err)
	}
	for _, family := range []string{"-4", "-6"} {
		if shown := s.onNode("ip", family, "route"); strings.Contains(shown, "proto 112") || strings.Contains(shown, "nexthop") {
			t.Errorf("unbound: %s", shown)
		}
	}
}
