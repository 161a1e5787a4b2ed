package systemd

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

// beyondHangLimit is longer than a daemon may hang, with the ttl of virtual machines.
const beyondHangLimit = 18 * time.Second

// TestWithoutAPowerDevice follows the example of three members with a lease and a node port.
func TestWithoutAPowerDevice(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, e := range engines {
		t.Run(string(e.kind), func(t *testing.T) {
			need.Available(t, nspawn.Available(e.kind))
			t.Parallel()
			w := &week{disks: mountDisks(t, threeMembers.nodes)}
			w.site = threeMembers.newSite(t, throughNodePort(e))
			for _, step := range []struct {
				name string
				do   func()
			}{
				{"set-up", w.setUpWithoutDevice},
				{"crash of the primary", w.cutPrimary},
				{"hang of its daemon", w.freezeDaemon},
				{"healthy daemons", w.spareHealthyDaemons},
				{"leaving", w.leaveWithoutRestart},
			} {
				if !t.Run(step.name, func(t *testing.T) { w.play(t, func(*site) { step.do() }) }) {
					return
				}
			}
		})
	}
}

// TestAnsibleWithoutAPowerDevice installs such a cluster, and changes its file.
func TestAnsibleWithoutAPowerDevice(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.Ansible))
	need.Available(t, nspawn.Available(nspawn.PostgreSQL))
	t.Parallel()
	threeMembers.newSite(t, throughNodePort(engineOf(nspawn.PostgreSQL)), nspawn.Ansible).play(t, func(s *site) {
		steps := manual.WithoutPowerDevice(t, "postgresql")
		s.run("db1", s.engine.createShop)
		s.initBesidePackage(steps)
		s.playbook("")
		s.confirm(nspawn.Client, steps.Pair)
		s.client = startClient(s.lab, s.engine)
		before := s.awaitPair()
		s.run(nspawn.Client, "sed -i s/:9420/:9421/ orders/solevip.yaml")
		s.playbook("")
		s.must(s.onAll(s.nodes, "grep :9421 /etc/solevip/solevip.yaml"))
		if after := s.awaitPair(); after.epoch != before.epoch {
			t.Errorf("the pair went from %+v to %+v", before, after)
		}
	})
}

// throughNodePort makes the client use the first member that accepts a connection.
func throughNodePort(e engine) engine {
	connect := e.connect
	e.connect = func(ctx context.Context, dial dialer) (session, error) {
		return connect(ctx, func(ctx context.Context, network, _ string) (conn net.Conn, err error) {
			for _, host := range []string{"10.0.0.5", "10.0.0.6", "10.0.0.7"} {
				attempt, cancel := context.WithTimeout(ctx, time.Second)
				conn, err = dial(attempt, network, host+":5000")
				if cancel(); err == nil {
					break
				}
			}
			return conn, err
		})
	}
	return e
}

func (w *week) setUpWithoutDevice() {
	w.moveDisks()
	steps := manual.WithoutPowerDevice(w.t, string(w.engine.kind))
	w.run("db1", w.engine.createShop)
	w.initAndInstall(steps)
	w.confirm(nspawn.Client, steps.Pair)
	w.client = startClient(w.lab, w.engine)
	before := w.awaitPair()
	w.t.Log(w.run(nspawn.Client, steps.Try))
	w.expectOneMove(before)
	if w.engine.kind == nspawn.PostgreSQL {
		w.insertWithPsql("-2")
	}
	w.expectNoAlarm()
}

// expectNoAlarm lets doctor warn only of the machine that runs the lab.
func (w *week) expectNoAlarm() {
	w.settled()
	w.awaitNoProblem()
	alarm, ofHost := regexp.MustCompile(`^(warning|problem|unknown)`), regexp.MustCompile(`^\w+ +(clock|disk|priority)`)
	for _, node := range w.nodes {
		out := w.run(node, "solevip status; solevip db status; solevip doctor")
		w.t.Logf("%s:\n%s", node, out)
		for line := range strings.Lines(out) {
			if alarm.MatchString(line) && !ofHost.MatchString(line) {
				w.t.Errorf("%s: %s", node, line)
			}
		}
	}
}

func signalDaemon(name string) string {
	return "kill -" + name + " $(systemctl show --value -p MainPID solevip)"
}

// freezeDaemon leaves the old primary's server running. The reload must not end systemd's watch.
func (w *week) freezeDaemon() {
	before, began := w.awaitPair(), time.Now()
	w.run(before.primary, "systemctl reload solevip; sleep 2; "+signalDaemon("STOP"))
	w.await("the standby is promoted", func() error {
		return w.onAll([]string{before.standby}, w.engine.sql(w.engine.isReadOnly)+" | grep -x 0")
	})
	w.await("the old primary is read-only", func() error {
		return w.onAll([]string{before.primary}, w.engine.sql(w.engine.isReadOnly)+" | grep -x 1")
	})
	w.expectOneMove(before)
	log := w.journal(before.primary, "--unit=solevip", fmt.Sprintf("--since=@%d", began.Unix()), "--grep=level=|solevip.service")
	if w.t.Log(log); strings.Count(log, "Watchdog timeout") != 1 {
		w.t.Error("systemd did not restart the daemon exactly once")
	}
	w.settled() // doctor rightly warns of the unacknowledged commits that were set aside
}

// noRestart checks that every daemon outlives some work.
func (w *week) noRestart(work func()) {
	const invocation = "systemctl show --value -p InvocationID solevip"
	before := map[string]string{}
	for _, node := range w.nodes {
		before[node] = w.run(node, invocation)
	}
	work()
	for _, node := range w.nodes {
		if w.run(node, invocation) != before[node] {
			w.t.Errorf("the daemon of %s was restarted", node)
		}
	}
}

// spareHealthyDaemons also gives the third member a limit of the user's own.
func (w *week) spareHealthyDaemons() {
	p := w.settled()
	third := w.third(p.holder, p.backup)
	w.run(third, `mkdir -p /etc/systemd/system/solevip.service.d
		printf '[Service]\nWatchdogSec=12\n' >/etc/systemd/system/solevip.service.d/own.conf
		systemctl daemon-reload; systemctl restart solevip`)
	w.noRestart(func() {
		w.nothingMoves(func() {
			w.must(w.onAll(w.nodes, "systemctl reload solevip; systemctl daemon-reexec"))
			w.run(p.holder, signalDaemon("STOP")+"; sleep 3; "+signalDaemon("CONT"))
		})
		w.snapshot(beyondHangLimit, third)
	})
	w.run(third, "systemctl show -p WatchdogUSec solevip | grep =12s")
	w.run(p.holder, "systemctl show -p WatchdogUSec solevip | grep =15s")
}

// leaveWithoutRestart reloads to a file that doesn't ask for systemd's watch.
func (w *week) leaveWithoutRestart() {
	p := w.awaitPair()
	w.noRestart(func() {
		for _, node := range append([]string{p.primary}, w.replicas(p.primary)...) {
			w.confirm(node, "solevip db detach orders")
		}
		w.must(w.onAll(w.nodes, `sed -i '/^groups:/,$d' /etc/solevip/solevip.yaml
			echo 'groups: {web: {protection: lease, instances: [{interface: eth0, vrid: 9, addresses: [10.0.0.100/24]}]}}' >>/etc/solevip/solevip.yaml
			solevip reload --yes`))
		time.Sleep(beyondHangLimit)
	})
	w.run(p.primary, "systemctl show -p WatchdogUSec solevip | grep =0")
}
