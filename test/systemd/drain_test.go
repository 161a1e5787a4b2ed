package systemd

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestDrainAPair starts node drain on all nodes in the same second, under load, with the file that
// init wrote.
func TestDrainAPair(t *testing.T) {
	tier.Long(t)
	playDrains(t, pairAndArbiter, nspawn.MariaDB, nspawn.PostgreSQL)
}

func TestDrainThreeMembers(t *testing.T) {
	tier.Long(t)
	playDrains(t, threeMembers, nspawn.MySQL, nspawn.PostgreSQL)
}

func playDrains(t *testing.T, l layout, kinds ...nspawn.Database) {
	t.Parallel()
	for _, kind := range kinds {
		e := engineOf(kind)
		t.Run(string(e.kind), func(t *testing.T) {
			need.Available(t, nspawn.Available(e.kind))
			need.Available(t, nspawn.Available(nspawn.Prometheus))
			t.Parallel()
			w := &week{site: l.newSite(t, e, nspawn.Prometheus)}
			w.play(t, func(*site) { w.protectDatabase(); w.installPager(); w.startPrometheus(); w.startWorkload() })
			t.Cleanup(w.load.reader.stop)
			for _, step := range []struct {
				name string
				do   func()
			}{
				{"every node reboots", w.drainAndReboot},
				{"an update breaks a server", w.drainWithBrokenUpdate},
			} {
				if !t.Run(step.name, func(t *testing.T) { w.play(t, func(*site) { w.do(step.do) }) }) {
					return
				}
			}
		})
	}
}

// bootUnit notes each boot in /mnt/turns. On a node with the file /slow it first holds the boot up,
// as a server's firmware does, for longer than any alert about an absent node waits.
const bootUnit = `[Unit]
DefaultDependencies=no
Before=sysinit.target network-pre.target
[Service]
Type=oneshot
ExecStart=/bin/sh -c 'if rm /slow; then sleep 130; fi; echo %H boots >>/mnt/turns'
[Install]
WantedBy=sysinit.target`

// drainAll has each node run an update and reboot. The returned function waits for the end, and
// checks that the nodes took turns, and that the primary went last in one switchover.
func (w *week) drainAll(update string) (finish func()) {
	before, boots := w.awaitPair(), w.bootIDs()
	w.must(w.onAll(w.nodes, "cat >/etc/systemd/system/boot.service <<'END'\n"+bootUnit+"\nEND\nsystemctl enable boot; : >/mnt/turns"))
	w.atOnce(w.nodes, `systemd-run --unit solevip-drain solevip node drain --reason patching -- \
		sh -ec 'echo $(hostname) updates >>/mnt/turns; `+update+`; systemctl reboot'`)
	return func() {
		for n := range w.nodes {
			w.await("the next node's turn", func() error { return w.turnsBegun(n + 1) })
			node := strings.Fields(w.turns()[2*n])[0]
			w.await("a reboot", func() error { return w.rebooted(node, boots) })
		}
		w.awaitNoDrain()
		turns := w.turns()
		for i := 0; i < len(turns); i += 2 {
			if len(turns) != 2*len(w.nodes) || turns[i+1] != strings.Replace(turns[i], "updates", "boots", 1) {
				w.t.Fatalf("the nodes did not take turns: %q", turns)
			}
		}
		if turns[len(turns)-1] != before.primary+" boots" {
			w.t.Errorf("the primary %s did not go last: %q", before.primary, turns)
		}
		if after := w.settled(); after.holder == before.primary || after.epoch != before.epoch+1 {
			w.t.Errorf("the group went from %+v to %+v, want one switchover", before, after)
		}
		w.t.Logf("%q\n%s", turns, w.run(before.primary, "solevip history"))
	}
}

func (w *week) drainAndReboot() {
	began := time.Now()
	w.run(w.settled().backup, "touch /slow")
	w.takePages()
	w.client.takeDisturbance()
	w.drainAll("true")()
	noticed := w.client.takeDisturbance()
	w.t.Logf("%d writes failed, and the longest took %v; tickets: %v", noticed.errors, noticed.longest, w.alertsSince(began, "ticket"))
	if pages, alerts := w.takePages(), w.alertsSince(began, "page"); pages != "" || len(alerts) > 0 {
		w.t.Errorf("an operator was paged: %v\n%s", alerts, pages)
	}
	if slices.Contains(w.alertsSince(began, "ticket"), "SolevipFailedOver") {
		w.t.Error("the move was a failover")
	}
}

// drainWithBrokenUpdate installs a server that doesn't start. The update's command itself succeeds.
func (w *week) drainWithBrokenUpdate() {
	program := map[nspawn.Database]string{
		nspawn.MariaDB: "/usr/sbin/mariadbd", nspawn.MySQL: "/usr/sbin/mysqld", nspawn.PostgreSQL: "/usr/lib/postgresql/15/bin/postgres",
	}[w.engine.kind]
	began, before := time.Now(), w.awaitPair()
	w.run(nspawn.Client, "touch /mnt/broken")
	finish := w.drainAll(fmt.Sprintf("if test -e /mnt/broken -a -e %s; then mv %[1]s %[1]s.good; cp /bin/false %[1]s; fi", program))
	var broken string
	w.await("a member's turn", func() error {
		for _, turn := range w.turns() {
			if broken = strings.TrimSuffix(turn, " boots"); slices.Contains(w.members, broken) {
				return nil
			}
		}
		return fmt.Errorf("the turns are %q", w.turns())
	})
	turns := w.turns()
	w.awaitWithin(stuckAlertLimit, "the alert", func() error {
		if fired := slices.Concat(w.alertsSince(began, "page"), w.alertsSince(began, "ticket")); !slices.Contains(fired, "SolevipDrainStuck") {
			return fmt.Errorf("these have fired: %v", fired)
		}
		return nil
	})
	w.t.Logf("after %v:\n%s", time.Since(began), w.run(before.primary, "solevip status || true"))
	w.awaitWrites()
	if holder, err := w.drainHolder(before.primary); err != nil || holder != broken || broken == before.primary || !slices.Equal(w.turns(), turns) {
		w.t.Fatalf("%s is broken, %q has the lock (%v), and the turns are %q", broken, holder, err, w.turns())
	}
	w.run(broken, fmt.Sprintf("rm /mnt/broken; mv %s.good %[1]s; systemctl reset-failed; systemctl restart %s", program, w.engine.unit))
	finish()
}

// stuckAlertLimit is how long SolevipDrainStuck may take.
const stuckAlertLimit = 20 * time.Minute

func (w *week) turns() []string {
	return strings.Split(w.run(nspawn.Client, "cat /mnt/turns"), "\n")
}

func (w *week) turnsBegun(n int) error {
	if turns := w.turns(); len(turns) < 2*n-1 || turns[0] == "" {
		return fmt.Errorf("the turns are %q", turns)
	}
	return nil
}

// atOnce types commands on all machines in the same moment.
func (s *site) atOnce(machines []string, commands string) {
	s.t.Helper()
	errs := make([]error, len(machines))
	var all sync.WaitGroup
	for i, machine := range machines {
		all.Go(func() { _, errs[i] = s.try(machine, commands) })
	}
	all.Wait()
	s.must(errors.Join(errs...))
}

func (s *site) bootIDs() map[string]string {
	ids := map[string]string{}
	for _, node := range s.nodes {
		ids[node] = s.run(node, "cat /proc/sys/kernel/random/boot_id")
	}
	return ids
}

func (s *site) rebooted(node string, since map[string]string) error {
	return s.onAll([]string{node}, "test $(cat /proc/sys/kernel/random/boot_id) != "+since[node]+"; systemctl is-active solevip")
}

// drainHolder is the node that has the drain lock, or "".
func (s *site) drainHolder(node string) (string, error) {
	out, err := s.try(node, "solevip status -o json")
	var status struct {
		Quorum bool
		Drain  struct{ Node string }
	}
	if err := errors.Join(err, json.Unmarshal([]byte(out), &status)); err != nil || !status.Quorum {
		return "", fmt.Errorf("%s doesn't know the ledger: %v", node, err)
	}
	return status.Drain.Node, nil
}

func (s *site) awaitNoDrain() {
	s.t.Helper()
	for _, node := range s.nodes {
		s.await("the drain lock is free", func() error {
			holder, err := s.drainHolder(node)
			if holder != "" {
				return fmt.Errorf("%s has it", holder)
			}
			return err
		})
	}
}
