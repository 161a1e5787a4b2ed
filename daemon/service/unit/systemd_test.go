package unit

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestTheGateIsOpenFromStartToStop(t *testing.T) {
	tier.Long(t)
	const byHand = `'a-gate@b\x2dc'`
	r := newRig(t, `a-gate@b\x2dc.service`, "a-gate@.service", sleeper+"Restart=always\n")
	r.refusesStartByHand(byHand)
	r.sh("systemctl start a-gate@other; systemctl is-active a-gate@other")
	r.start()
	r.must(r.reload(r.name))
	r.sees(service.Stopped, service.Running, "")
	r.sh("systemctl restart " + byHand + "; systemctl is-active " + byHand)
	r.stop(patience)
	r.refusesStartByHand(byHand)

	r.start()
	r.sh("systemctl kill --signal=KILL " + byHand)
	r.await("systemctl is-failed " + byHand)
	r.sees(service.Running, service.Stopped, "killed by signal 9")
	r.sees(service.Stopped, service.Stopped, "") // closes the stale gate
	r.sh("systemctl reset-failed " + byHand)
	r.refusesStartByHand(byHand)
}

func TestAFailedStartSaysWhy(t *testing.T) {
	tier.Long(t)
	for name, c := range map[string]struct{ text, why string }{
		"dies":      {"[Service]\nExecStart=sh -c 'sleep 0.2; exit 2'", "exit status 2; see journalctl -u dies.service"},
		"pre":       {sleeper + "ExecStartPre=-false\nExecStartPre=sh -c 'exit 3'", "exit status 3"},
		"forking":   {"[Service]\nType=forking\nExecStart=sh -c 'exit 4'", "exit status 4"},
		"condition": {sleeper + "[Unit]\nConditionPathExists=/nowhere", "conditions"},
		"needs":     {sleeper + "[Unit]\nRequires=nowhere.service", "nowhere.service not found"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, name+".service", name+".service", c.text)
			if err := r.item.Start(r.within(patience)); err == nil && name == "dies" { // the machine is busy
				r.await("systemctl is-failed dies")
				r.sees(service.Running, service.Stopped, c.why)
			} else {
				r.contains(fmt.Sprint(err), c.why)
			}
			r.stop(patience)
			r.sh("! systemctl is-failed " + name)
		})
	}
}

func TestTheStartLimitDoesNotApply(t *testing.T) {
	tier.Long(t)
	r := newRig(t, "limit.service", "limit.service",
		"[Unit]\nStartLimitBurst=1\nStartLimitIntervalSec=1h\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=true")
	r.sh("systemd-run --remain-after-exit -p After=limit.service true") // keeps its counter in memory
	for range 3 {
		r.start()
		r.stop(patience)
	}
}

func TestAStopUndoesACancelledStart(t *testing.T) {
	tier.Long(t)
	r := newRig(t, "slow.service", "slow.service", sleeper+"Type=notify")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- r.item.Start(ctx) }()
	r.await("systemctl is-active slow | grep activating")
	cancel()
	r.contains(fmt.Sprint(<-ended), "did not finish")
	r.sees(service.Stopped, service.Changing, "activating")
	r.stop(patience)
}

func TestAWaitingJobCountsOnlyWithAnOpenGate(t *testing.T) {
	tier.Long(t)
	r := newRig(t, "second.service", "first.service", sleeper+"Type=notify",
		"second.service", sleeper+"[Unit]\nWants=first.service\nAfter=first.service")
	r.sh("systemctl start --no-block second")
	r.sees(service.Stopped, service.Stopped, "")
	r.must(gates{r.runDir}.open(r.name))
	r.sees(service.Stopped, service.Changing, "waiting")
	r.stop(patience)
	r.sh("systemctl stop first")
}

func TestLeftoversAreEndedAndNamed(t *testing.T) {
	tier.Long(t)
	for _, mode := range []string{"process", "none"} {
		r := newRig(t, mode+".service", mode+".service", "[Service]\nExecStart=sh -c 'sleep 4711 & wait'\nKillMode="+mode)
		r.start()
		r.await("pgrep -fx 'sleep 4711'")
		r.sh("systemctl stop " + mode)
		r.sees(service.Running, service.Failed, "(sleep)")
		r.stop(patience)
		r.contains(r.notes, "(sleep), which the unit had left running")
		r.sh("! pgrep -fx 'sleep 4711'")
	}
}

func TestAStopThatOverrunsEndsInAKill(t *testing.T) {
	tier.Long(t)
	r := newRig(t, "deaf.service", "deaf.service", sleeper+"ExecStop=sleep infinity\nTimeoutStopSec=infinity\nSendSIGKILL=no",
		"user.service", sleeper+"ExecStop=sleep infinity\n[Unit]\nRequires=deaf.service\nAfter=deaf.service")
	r.start()
	r.sh("systemctl start user")
	r.stop(12 * time.Second)
	r.contains(r.notes, "killed process")
}

func TestWhatAUnitTriggersStopsWithIt(t *testing.T) {
	tier.Long(t)
	for kind, text := range map[string]string{
		"timer":  "[Timer]\nOnActiveSec=1ms\nAccuracySec=1ms",
		"path":   "[Path]\nPathExists=/etc",
		"socket": "[Socket]\nListenFIFO=/run/by-socket",
	} {
		name := "by-" + kind
		r := newRig(t, name+"."+kind, name+"."+kind, text, name+".service", sleeper)
		r.refusesStartByHand(r.name)
		r.start()
		r.sh("echo >/run/" + name)
		r.await("systemctl is-active " + name)
		r.sh("systemctl stop " + r.name)
		r.sees(service.Running, service.Failed, name+".service is still active")
		r.stop(patience)
		r.sh("! systemctl is-active " + name)
	}
}

func TestNoOtherUnitPullsItIn(t *testing.T) {
	tier.Long(t)
	r := newRig(t, "pulled.service", "pulled.service", sleeper, "pulled.socket", "[Socket]\nListenFIFO=/run/pulled\nTriggerLimitIntervalSec=1h",
		"puller.service", sleeper+"[Unit]\nRequires=pulled.service\nAfter=pulled.service")
	r.sh("systemctl start puller pulled.socket")
	r.contains(fmt.Sprint(Check(t.Context(), r.name)), "pulled.socket tries to start the unit")
	if found := Check(t.Context(), r.name, "pulled.socket"); found != nil {
		t.Errorf("with its socket in the list: %v", found)
	}
	r.sh("echo >/run/pulled")
	r.await("systemctl is-failed pulled.socket")
	r.sees(service.Stopped, service.Stopped, "")
}

func TestAnAliasThatComesAndGoes(t *testing.T) {
	tier.Long(t)
	r := newRig(t, "alias.service", "real.service", sleeper+"[Install]\nAlias=alias.service")
	r.sees(service.Stopped, service.Invalid, "not installed")
	r.sh("systemctl enable real")
	r.refusesStartByHand("real")
	r.contains(fmt.Sprint(Check(t.Context(), r.name)), "write real.service")
	r.contains(fmt.Sprint(Check(t.Context(), r.name, "real.service")), "the unit is the same as")
	r.start()
	r.sh("systemctl disable real")
	r.must(r.reload(r.name))
	r.sees(service.Running, service.Running, "")
	r.stop(patience)
	r.refusesStartByHand("real")
}

func TestAUnitThatIsMaskedWhileItRunsStopsCleanly(t *testing.T) {
	tier.Long(t)
	r := newRig(t, "masked.service", "masked.service", sleeper)
	r.start()
	r.sh("systemctl mask masked")
	r.sees(service.Running, service.Running, "")
	r.stop(patience)
	r.sees(service.Stopped, service.Invalid, "masked")
}

func TestAUnitThatLosesItsFileStopsCleanly(t *testing.T) {
	tier.Long(t)
	for name, script := range map[string]string{
		"removed": "rm $F", "spoilt": "echo [Service] >$F", "purged": "systemctl stop purged; rm $F",
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, name+".service", name+".service", "[Service]\nExecStart=sh -c 'sleep 4712 & wait'\nKillMode=process")
			r.start()
			r.await("pgrep -fx 'sleep 4712'")
			r.sh("F=/lib/systemd/system/" + r.name + "; " + script + "; systemctl daemon-reload")
			r.stop(patience)
			r.sh("! pgrep -fx 'sleep 4712'")
		})
	}
}

func TestASocketsConnectionsStopWithIt(t *testing.T) {
	tier.Long(t)
	r := newRig(t, "each.socket", "each.socket", "[Socket]\nListenStream=127.0.0.1:4713\nAccept=yes",
		"each@.service", "[Service]\nExecStart=sleep 4713")
	r.start()
	r.sh(`bash -c 'echo >/dev/tcp/127.0.0.1/4713'`)
	r.await("pgrep -fx 'sleep 4713'")
	r.sh("systemctl daemon-reload")
	r.stop(patience)
	r.sh("! pgrep -fx 'sleep 4713'")
}

// A daemon that starts runs no Check.
func TestWhatTheNodeNeedsIsNoStrayAndGetsNoGate(t *testing.T) {
	tier.Long(t)
	r := newRig(t, "unlisted.service", "audit.service", sleeper+"[Unit]\nRefuseManualStop=yes", "replica.service", sleeper)
	r.sh(`cd /etc/systemd/system; mkdir replica.service.d; printf '[Unit]\nAfter=solevip.service' >replica.service.d/solevip.conf
		systemctl daemon-reload; systemctl start audit replica`)
	defer r.sh("rm -r /etc/systemd/system/replica.service.d")
	for name, why := range map[string]string{"audit.service": "refuses", "replica.service": "database"} {
		r.name = name
		r.must(r.reload(name))
		r.sees(service.Stopped, service.Invalid, why)
	}
	r.sh("systemctl restart replica; systemctl is-active replica")
}

func TestAnEditedDropInFailsNoStop(t *testing.T) {
	tier.Long(t)
	r := newRig(t, "edited.service", "edited.service", sleeper)
	r.start()
	r.sh("sed -i 's/^Condition/#&/' /etc/systemd/system/edited.service.d/*; systemctl daemon-reload")
	r.stop(patience)
	r.must(r.reload(r.name))
	r.refusesStartByHand(r.name)
}

func TestCheck(t *testing.T) {
	tier.Long(t)
	r := newRig(t, "plain.service", "plain.service", sleeper,
		"once.service", "[Service]\nType=oneshot\nExecStart=true",
		"broken.service", "[Service]",
		"late.service", sleeper+"[Unit]\nAfter=solevip.service",
		"wrapper.service", "[Unit]\nWants=part.service\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true",
		"part.service", sleeper+"[Unit]\nPartOf=wrapper.service")
	for name, want := range map[string]string{
		"plain": "[]", "once": "RemainAfterExit=yes", "broken": "can't load", "late": "ordered after solevip.service",
		"wrapper": "list those instead: part.service", "absent": "Missing:true", "ssh": "systemctl disable ssh.service",
	} {
		r.contains(fmt.Sprintf("%+v", Check(t.Context(), name+".service")), want)
	}
}

func TestASilentSystemdProvesNothing(t *testing.T) {
	tier.Long(t)
	r := newRig(t, "steady.service", "steady.service", sleeper)
	r.start()
	r.sh("systemd-run --unit reexec sh -c 'for i in 1 2 3; do systemctl daemon-reexec; done; touch /run/reexec'")
	for r.sh("test -e /run/reexec || echo more") != "" {
		if got := r.item.Inspect(r.within(patience), service.Running); got.State != service.Running && got.State != service.Unknown {
			t.Fatalf("got %+v", got)
		}
	}
	t.Setenv("PATH", "/nowhere")
	r.sees(service.Stopped, service.Unknown, "systemctl")
}

func TestOnlyItsOwnDaemonRemovesADropIn(t *testing.T) {
	tier.Long(t)
	const dir = "/etc/systemd/system/owned.service.d"
	r := newRig(t, "owned.service", "owned.service", sleeper)
	r.start()
	other := &rig{T: t, name: r.name, runDir: t.TempDir()}
	t.Run("a file without units runs no program", func(t *testing.T) {
		t.Setenv("PATH", "/nowhere")
		if err := other.reload(); err != nil {
			t.Error(err)
		}
	})
	r.contains(fmt.Sprint(other.reload(r.name)), "another run directory")
	r.contains(fmt.Sprint(other.item.Stop(r.within(patience))), "another run directory")
	r.must(r.reload())
	r.sh("systemctl is-active owned; test -e " + dir)
	r.stop(patience)
	r.sh("test ! -e " + dir + "; systemctl start owned; systemctl is-active owned")
}

func TestAReadOnlyEtc(t *testing.T) {
	tier.Long(t)
	r := newRig(t, "early.service", "frozen.service", sleeper)
	r.must(r.reload())
	r.sh("mount --bind -o ro /etc/systemd/system /etc/systemd/system")
	defer r.sh("umount /etc/systemd/system")
	r.name = "frozen.service"
	r.must(r.reload(r.name))
	r.refusesStartByHand("frozen")
	r.start()
	r.stop(patience)
	r.must(r.reload())
	r.sh("test ! -e /run/systemd/system/frozen.service.d")
}

// The tests run as solevip.service.
func TestTheShutdownOrderWaitsForNothingAndMakesNoCycle(t *testing.T) {
	tier.Long(t)
	r := newRig(t, "kept.service", "kept.service", sleeper, "drbd.service", sleeper+"Type=notify",
		"between.service", sleeper+"[Unit]\nAfter=solevip.service", "cycle.service", sleeper+"[Unit]\nAfter=between.service")
	r.sh("systemctl start --no-block drbd between")
	for range 2 {
		r.must(OrderShutdown(r.within(patience), slog.Default(), []service.Spec{
			{Kind: service.KindUnit, Name: r.name}, {Kind: service.KindUnit, Name: "cycle.service"}, {Kind: service.KindMount, Name: "/srv/a-b c"},
		}))
	}
	r.sh("mount --mkdir -t tmpfs -o _netdev,nofail none '/srv/a-b c'")
	for _, name := range []string{"kept", "drbd", "'/srv/a-b c'"} {
		r.contains(r.sh("systemctl show -p Before "+name), orderPrefix)
	}
	r.sh("! systemctl show -p Before cycle | grep " + orderPrefix)
}
