package vip

import (
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/network/screen"
	"github.com/solevip/solevip/test/kit/tier"
)

// everything uses each kind of rule and set that the guard has.
func everything(o *Options) {
	virtual(o)
	withPort(o)
	o.NodePorts = map[string]NodePort{"db": {5000, heldPort}}
	db := append(o.Addresses["db"], Address{Prefix: netip.PrefixFrom(vipLocal, 64), Interface: "vrrp.50", Deaf: true})
	twoCrowds(o)
	o.Addresses["db"] = db
	o.Balanced = Balanced{NAT: []netip.Addr{vip4, vip6}, Marks: []Mark{{Value: 1, With: vip4}, {Value: 2, With: vip6}}}
}

// save writes the node's ruleset to a file, as people keep their firewall. A table that nft loads
// with "flags owner" ends with nft, so that line is left out, as on kernels before 6.9.
func (s *stage) save() (file string) {
	s.t.Helper()
	file = filepath.Join(s.t.TempDir(), "nftables.conf")
	rules := regexp.MustCompile(`(?m)^\tflags owner.*\n`).ReplaceAllString(s.onNode("nft", "list", "ruleset"), "")
	s.must(os.WriteFile(file, []byte("flush ruleset\n"+rules), 0o600))
	return file
}

// listed is a ruleset without what changes by itself, with its rules and elements in a fixed order.
func listed(ruleset string) []string {
	// A busy machine may take longer than the screen's short elements last.
	ruleset = regexp.MustCompile(`elements = \{[^{}]* timeout 5s [^{}]*\}`).ReplaceAllString(ruleset, "")
	ruleset = regexp.MustCompile(`packets \d+ bytes \d+|expires \w+|(?m:^\tflags owner.*\n)| # progname.*`).ReplaceAllString(ruleset, "")
	return slices.Sorted(slices.Values(regexp.MustCompile(`\s*[\n,{}]\s*`).Split(ruleset, -1)))
}

// nfts are the programs that list and load. SOLEVIP_NFT adds other releases, separated by colons.
func nfts() []string { return append([]string{"nft"}, filepath.SplitList(os.Getenv("SOLEVIP_NFT"))...) }

func TestASavedRulesetLoads(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for name, change := range map[string]func(*Options){"with a pool": func(*Options) {}, "without an owner": shared} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t)
			s.firewall()
			k := s.kernel(everything, change)
			for range 3 {
				s.bindAll(k, 10*time.Minute, "db", "a", "b")
			}
			s.must(k.Hold("db"))
			both := []netip.AddrPort{netip.MustParseAddrPort("10.99.0.2:1"), netip.MustParseAddrPort("[fd99::2]:2")}
			all := screen.Rules{Cancels: true, NewConnections: true, Logins: true, Exempt: both, LoggingIn: both}
			s.must(screenOf(k).Screen(all))
			s.must(screenOf(k).Pass([]screen.Request{{From: both[0], Sequence: 4_000_000_000}}))
			s.must(screenOf(k).Screen(all))
			must(k.WatchStandby("db", netip.MustParseAddrPort("10.99.0.2:40000"), time.Minute))
			s.suspend(k, Suspension{Queue: true})
			s.inside(s.nodeFile, func() { _ = k.Refuse("db", 3306) })
			if rules := s.onNode("nft", "list", "ruleset"); !strings.Contains(rules, "log group 5432") {
				t.Fatalf("the ruleset has no screen:\n%s", rules)
			}
			for _, nft := range nfts() {
				file, saved := filepath.Join(t.TempDir(), "nftables.conf"), s.onNode(nft, "list", "ruleset")
				for _, part := range []string{"@livetargetlocal", "chain hold_", "chain balancedin", "chain redirectin", "chain translatedin", "dport 3306", "expires"} {
					if !strings.Contains(saved, part) {
						t.Fatalf("the ruleset has no %s:\n%s", part, saved)
					}
				}
				s.must(os.WriteFile(file, []byte(saved), 0o600))
				if booted := s.run("unshare", "--net", "sh", "-ec", `$0 -f $1; $0 list ruleset`, nft, file); !strings.Contains(booted, "table inet fw") {
					t.Errorf("%s: the machine's own rules are missing:\n%s", nft, booted)
				}
				again := s.run("unshare", "--net", "sh", "-ec", `$0 -f $1; $0 list ruleset`, nft, s.save())
				if !slices.Equal(listed(again), listed(saved)) {
					t.Errorf("%s saved:\n%s\nand loaded:\n%s", nft, saved, again)
				}
			}
		})
	}
}

// savedWhileUp is the file of a holder with a long permit.
func savedWhileUp(t *testing.T, change ...func(*Options)) string {
	s := newStage(t)
	k := s.kernel(change...)
	s.bind(k, "db", time.Hour)
	return s.save()
}

func TestALoadedCopyOpensNothing(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	file := savedWhileUp(t, dual)
	s := newStage(t)
	s.onNode("nft", "-f", file)
	k := s.kernel(dual)
	if owned := must(Try()); k.guard.Owned() != owned {
		t.Errorf("the guard is owned: %v, but this kernel allows: %v", k.guard.Owned(), owned)
	}
	if open := must(k.guard.ReadBack()); len(open) > 0 {
		t.Errorf("the guard lets %v through", open)
	}
	s.must(k.Sweep([]string{"db"}))
	s.run("ip", "-n", s.node, "addr", "add", vip4.String(), "dev", "wire")
	s.run("ip", "-n", s.node, "addr", "add", vip6.String(), "dev", "wire", "nodad")
	if s.group(k, "db").Up || s.pings(s.client, vip4) || s.pings(s.client, vip6) {
		t.Error("the group is up without a permit")
	}
	s.bind(k, "db", time.Minute)
	if !s.serves(s.client, vip4) || !s.serves(s.client, vip6) {
		t.Error("the group doesn't answer with a permit")
	}
}

// The copy may be years old, and its address the machine's own by now.
func TestALoadedCopyTakesNoAddressAway(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	file := savedWhileUp(t)
	s := newStage(t)
	s.onNode("nft", "-f", file)
	s.run("ip", "-n", s.node, "addr", "add", spare4.String(), "dev", "wire", "valid_lft", "3600", "preferred_lft", "3600")
	k := s.kernel(func(o *Options) { o.Addresses = map[string][]Address{"db": addrs["db"]} })
	s.must(k.Sweep(nil))
	if !s.serves(s.client, spare4) {
		t.Error("the machine's own address doesn't answer")
	}
}

// Before Linux 6.9 a firewall's reload can put the copy in place of the running daemon's tables.
func TestACopyIsReplacedWhileTheDaemonRuns(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	file := savedWhileUp(t)
	s := newStage(t)
	k := s.kernel(shared)
	s.bind(k, "web", time.Minute)
	s.onNode("nft", "-f", file)
	tables := func() []string {
		return regexp.MustCompile(`table .* # handle \d+`).FindAllString(s.onNode("nft", "--handle", "list", "ruleset"), -1)
	}
	copied := tables()
	if got := s.reconcile(k); len(got) == 0 || got[0].What != GuardReinstall {
		t.Errorf("changes %v, want %s first", got, GuardReinstall)
	}
	s.run("ip", "-n", s.node, "addr", "add", vip4.String(), "dev", "wire")
	if s.pings(s.client, vip4) {
		t.Error("the address that was up when the file was saved answers")
	}
	if !s.serves(s.client, spare4) {
		t.Error("the address with a permit doesn't answer")
	}
	if now := tables(); slices.Contains(now, copied[0]) || slices.Contains(now, copied[1]) {
		t.Error("the copy is still there")
	}
}

// An older release has no sets of targets, and its tables outlive its daemon.
func TestTablesWithoutTargetsAreAdopted(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for name, change := range map[string]func(*Options){"few addresses": dual, "a pool": twoCrowds} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t)
			older := s.kernel(change)
			older.disconnect()
			awaitClosed()
			commands := "flush chain inet solevip_test input; flush chain inet solevip_test output"
			for _, set := range regexp.MustCompile(`set \w+target\w*`).FindAllString(s.onNode("nft", "list", "ruleset"), -1) {
				commands += "; delete set inet solevip_test " + strings.TrimPrefix(set, "set ")
			}
			s.onNode("nft", commands)

			k := s.kernel(change)
			s.must(k.Sweep(nil))
			if k.groups.byName["a"] != nil {
				s.pooled(k, time.Minute)
			} else {
				s.bind(k, "db", time.Minute)
			}
			if !s.serves(s.client, vip6) {
				t.Errorf("the group is not up: %+v", s.group(k, "db"))
			}
		})
	}
}
