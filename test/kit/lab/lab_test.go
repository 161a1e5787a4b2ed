package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// keepalivedLab is a pair under keepalived, observed, with db1 in charge.
func keepalivedLab(t *testing.T) (*Lab, *Observer) {
	t.Helper()
	need.Available(t, Available(Keepalived))
	l, err := Create(t.Context(), Options{
		Name: fmt.Sprintf("k%d", os.Getpid()), Dir: t.TempDir() + "/lab", Program: Keepalived, Advert: 100 * time.Millisecond,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Destroy(); err != nil {
			t.Error(err)
		}
		if parts, _ := namespacesOf(l.Name); len(parts) > 0 {
			t.Errorf("namespaces left: %v", parts)
		}
	})
	o, err := l.Observe(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := o.Stop(); err != nil {
			t.Error(err)
		}
	})
	if err := l.Up(); err != nil {
		t.Fatal(err)
	}
	await(t, o, "db1", "db1")
	return l, o
}

// await waits until exactly these machines answer.
func await(t *testing.T, o *Observer, want ...string) {
	t.Helper()
	names := fmt.Sprint(unique(want))
	awaitThat(t, o, names, func(holders []string) bool { return fmt.Sprint(holders) == names })
}

func awaitThat(t *testing.T, o *Observer, what string, holds func(holders []string) bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if err := o.Await(ctx, holds); err != nil {
		t.Fatalf("want %s: %v", what, err)
	}
}

// lacksVIP reports whether a machine's kernel says that it doesn't have the VIP.
func lacksVIP(l *Lab, node string) bool {
	has, err := l.HasVIP(node)
	return !has && err == nil
}

// freezeBackup stops db2 at a moment when it doesn't have the VIP. It has that for a while when
// db1's keepalived stalls.
func freezeBackup(t *testing.T, l *Lab, o *Observer) {
	t.Helper()
	awaitThat(t, o, "db2 frozen as a backup", func([]string) bool {
		if err := l.Freeze("db2"); err != nil {
			t.Fatal(err)
		}
		if lacksVIP(l, "db2") {
			return true
		}
		if err := l.Thaw("db2"); err != nil {
			t.Fatal(err)
		}
		await(t, o, "db1")
		return false
	})
}

func unique(names []string) []string {
	var out []string
	for i, n := range names {
		if i == 0 || n != names[i-1] {
			out = append(out, n)
		}
	}
	return out
}

// The judge isn't blind: each of these faults gives keepalived two holders, and it says so.
func TestObserverSeesTwoHolders(t *testing.T) {
	tier.Lab(t)
	faults := []struct {
		name    string
		inflict func(*Lab) error
	}{
		{"daemon killed, kernel alive", func(l *Lab) error { return l.Kill("db1") }},
		{"daemon stopped", func(l *Lab) error { return l.Freeze("db1") }},
		{"VRRP firewalled", func(l *Lab) error { return l.Cut(NoVRRP()...) }},
		{"members parted", func(l *Lab) error { return l.Cut(Between("db1", "db2")...) }},
		{"one direction cut", func(l *Lab) error { return l.Cut(OneWay("db1", "db2")...) }},
	}
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			l, o := keepalivedLab(t)
			from := time.Now()
			if err := f.inflict(l); err != nil {
				t.Fatal(err)
			}
			await(t, o, "db1", "db2")
			awaitThat(t, o, "news of two links", func([]string) bool { return o.Report(from, time.Now()).OnTwoLinks() > 0 })
			window := time.Now().Add(500 * time.Millisecond)
			awaitThat(t, o, "answers of both after half a second", func([]string) bool {
				return time.Now().After(window) && len(o.Report(window, time.Now()).Holders) >= 2
			})
			r := o.Report(from, time.Now())
			t.Logf("two holders for %v, on two links for %v, outage %v, stall %v", r.TwoHolders, r.OnTwoLinks(), r.Outage.Length(), r.Stall)
			if r.TwoHolders < 400*time.Millisecond || r.OnTwoLinks() < 400*time.Millisecond {
				t.Errorf("two nodes held the VIP for half a second; reported %v, on links %v\n%+v", r.TwoHolders, r.OnTwoLinks(), r.Holders)
			}
			if len(r.Outsiders) > 0 {
				t.Errorf("answers from %v", r.Outsiders)
			}
		})
	}
}

// The judge doesn't invent: a crash and a planned stop give keepalived one holder at a time.
// The backup is frozen until db1 has let go. Otherwise a slow db1 would really make two holders,
// because keepalived says goodbye before it deletes the address.
func TestObserverSeesOneHolder(t *testing.T) {
	tier.Lab(t)
	faults := []struct {
		name    string
		inflict func(*Lab) error
	}{
		{"machine powered off", func(l *Lab) error { return l.PowerOff("db1") }},
		{"daemon stopped by SIGTERM", func(l *Lab) error { return l.Stop(context.Background(), "db1") }},
	}
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			l, o := keepalivedLab(t)
			freezeBackup(t, l, o)
			from := time.Now()
			var fault sync.WaitGroup
			defer fault.Wait()
			fault.Go(func() {
				if err := f.inflict(l); err != nil {
					t.Error(err)
				}
			})
			awaitThat(t, o, "no holder", func(holders []string) bool { return len(holders) == 0 && lacksVIP(l, "db1") })
			if err := l.Thaw("db2"); err != nil {
				t.Fatal(err)
			}
			frozen := time.Since(from)
			await(t, o, "db2")
			awaitThat(t, o, "db2 in the report", func([]string) bool { return o.Report(from, time.Now()).LastHolder() == "db2" })
			fault.Wait()
			r := o.Report(from, time.Now())
			t.Logf("outage %v, stall %v, holders %v", r.Outage.Length(), r.Stall, r.Holders)
			if r.TwoHolders != 0 {
				t.Errorf("two holders for %v: %+v", r.TwoHolders, r.Overlaps)
			}
			if has, err := l.HasVIP("db1"); has || err != nil {
				t.Errorf("db1 has the VIP: %v, %v", has, err)
			}
			// After the thaw it takes three advertisement intervals and some skew at most (RFC 9568,
			// 6.1). The rest is for a keepalived that stalls.
			if out := r.Outage.Length(); out < 10*time.Millisecond || out > frozen+r.Stall+3*time.Second {
				t.Errorf("outage %v", out)
			}
		})
	}
}

func TestPowerIsTheWholeMachine(t *testing.T) {
	tier.Lab(t)
	l, o := keepalivedLab(t)
	if err := inside(l.Namespace("db1"), func() error { return run("table inet theirs {}", "nft", "-f", "-") }); err != nil {
		t.Fatal(err)
	}
	boot, _ := os.ReadFile(l.path("db1", "boot"))
	if err := l.PowerOff("db1"); err != nil {
		t.Fatal(err)
	}
	if pids, err := processes(l.Namespace("db1")); len(pids) > 0 || err != nil {
		t.Errorf("processes %v, %v", pids, err)
	}
	err := inside(l.Namespace("db1"), func() error { return run("", "nft", "list", "table", "inet", "theirs") })
	if err == nil {
		t.Error("netfilter's tables survived the power")
	}
	await(t, o, "db2")
	if err := l.PowerOn("db1"); err != nil {
		t.Fatal(err)
	}
	if again, _ := os.ReadFile(l.path("db1", "boot")); string(again) == string(boot) {
		t.Error("the same boot id after power off and on")
	}
	await(t, o, "db1")
}

// A lab is found again by its directory, refuses to be made twice, and goes by its name alone.
func TestLabOutlivesItsMaker(t *testing.T) {
	tier.Lab(t)
	l, o := keepalivedLab(t)
	again, err := Open(l.Dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := again.Freeze("db1"); err != nil {
		t.Fatal(err)
	}
	await(t, o, "db1", "db2")
	if _, err := Create(t.Context(), l.Options); !errors.Is(err, ErrExists) {
		t.Errorf("a second one of the same name: %v", err)
	}
	if err := o.Stop(); err != nil {
		t.Error(err)
	}
	if err := os.Remove(l.path("lab.json")); err != nil {
		t.Fatal(err)
	}
	if err := Remove(Options{Name: l.Name, Dir: l.Dir}); err != nil {
		t.Error(err)
	}
	if parts, err := namespacesOf(l.Name); len(parts) > 0 || err != nil {
		t.Errorf("namespaces %v, %v", parts, err)
	}
}

// Cables that are cut stop just what they should, and heal.
func TestCutsAreExact(t *testing.T) {
	tier.Lab(t)
	l, _ := keepalivedLab(t)
	reaches := func(from, to string) bool {
		n, _ := NodeNamed(to)
		return inside(l.Namespace(from), func() error {
			// An earlier ping's ARP query lasts three seconds, and a packet that waits for it fails with it.
			if err := run("", "ip", "neighbour", "flush", "all"); err != nil {
				t.Error(err)
			}
			return run("", "ping", "-n", "-c1", "-W1", n.Addr.String())
		}) == nil
	}
	if err := l.Cut(l.FromPeers("db1")...); err != nil {
		t.Fatal(err)
	}
	for _, link := range []struct {
		from, to string
		want     bool
	}{{"db1", "db2", false}, {"arb", "db1", false}, {"db2", "arb", true}, {"client", "db1", true}} {
		if got := reaches(link.from, link.to); got != link.want {
			t.Errorf("%s reaches %s: %v, want %v", link.from, link.to, got, link.want)
		}
	}
	if err := l.Heal(Between("db1", "arb")...); err != nil {
		t.Fatal(err)
	}
	if !reaches("arb", "db1") || reaches("db1", "db2") {
		t.Error("healing one cable of two")
	}
	if err := l.Heal(); err != nil {
		t.Fatal(err)
	}
	if !reaches("db1", "db2") {
		t.Error("db1 doesn't reach db2 though all is healed")
	}
	if err := l.Cut(OneWay("db1", "nowhere")...); err == nil {
		t.Error("a port that there isn't was cut")
	}
}
