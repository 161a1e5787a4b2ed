package unfiltered

import (
	"context"
	"errors"
	"log/slog"
	"os/exec"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

var (
	orders, readers = Port{"orders", 5000, 5432}, Port{"readers", 5001, 5432}
	quiet           = slog.New(slog.DiscardHandler)
)

func always(Port) bool { return true }

func TestOnlyPortsFromBeforeTheUpgradeAreUnfiltered(t *testing.T) {
	expect := func(what string, p Ports, want ...uint16) {
		t.Helper()
		if !slices.Equal(p.Numbers(), want) {
			t.Errorf("%s: got %v, want %v", what, p.Numbers(), want)
		}
	}
	dir, both := t.TempDir(), []Port{orders, readers}
	onlyOrders := func(p Port) bool { return p == orders }
	expect("an upgrade that adds a port", Load(dir, both, onlyOrders, true, quiet), 5000)
	expect("a reboot", Load(dir, both, always, true, quiet), 5000)
	expect("a removal", Load(dir, []Port{readers}, always, true, quiet))
	expect("the same port again", Load(dir, both, always, true, quiet))

	dir = t.TempDir()
	expect("a new node", Load(dir, nil, always, true, quiet))
	expect("its first port", Load(dir, both, always, true, quiet))

	unwritable := Load("/dev/null", both, always, true, quiet)
	expect("an upgrade that can't be recorded", unwritable, 5000, 5001)
	unwritable.Watch(t.Context(), nil, nil) // calls neither
}

func TestAPortIsFilteredWhenThatCutsOffNobodyOrOnCommand(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		p := Load(dir, []Port{orders, readers}, always, true, quiet)
		filtered := make(chan uint16, 2)
		go p.Watch(t.Context(), func(_ context.Context, port Port) bool { return port == orders },
			func(port uint16) (bool, error) { filtered <- port; return true, nil })
		time.Sleep(time.Minute)
		if len(filtered) != 1 || <-filtered != readers.Number {
			t.Fatal("want only the readers' port filtered")
		}
		found := Load(dir, []Port{orders, readers}, always, true, quiet).Problems("db1")
		if len(found) != 1 || found[0].Group != "orders" || found[0].RunOn != "db1" {
			t.Fatalf("after a restart the status has %v", found)
		}
		if err := exec.Command("sh", "-c", found[0].Command).Run(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if len(filtered) != 1 || len(p.Problems("db1")) > 0 {
			t.Errorf("after the command: %d more filtered, and %v", len(filtered), p.Problems("db1"))
		}
	})
}

func TestAPortStaysUnfilteredIfTheKernelRefuses(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		first := Load(dir, []Port{orders}, always, true, quiet)
		go first.Watch(t.Context(), func(context.Context, Port) bool { return false },
			func(uint16) (bool, error) { return false, errors.New("no such module") })
		time.Sleep(time.Minute)
		if p := Load(dir, []Port{orders}, always, true, quiet); len(p.Numbers()) != 1 || len(p.Problems("db1")) != 1 {
			t.Errorf("after a restart: ports %v, problems %v", p.Numbers(), p.Problems("db1"))
		}
	})
}

func TestAFirewallThatLoadsAfterTheDaemonKeepsItsClients(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		p, loads := Load(dir, []Port{orders, readers}, always, false, quiet), time.Now().Add(20*time.Second)
		cutsOff := func(_ context.Context, port Port) bool { return port == orders && time.Now().After(loads) }
		filtered := make(chan uint16, 2)
		go p.Watch(t.Context(), cutsOff, func(port uint16) (bool, error) { filtered <- port; return true, nil })
		time.Sleep(2 * bootTime)
		if len(filtered) != 1 || <-filtered != readers.Number || len(p.Problems("db1")) != 1 {
			t.Errorf("want the readers' port filtered, and a problem for the other; got %v", p.Problems("db1"))
		}
	})
}
