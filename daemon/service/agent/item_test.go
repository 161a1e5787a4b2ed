package agent

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/test/kit/deaddisk"
	"github.com/solevip/solevip/test/kit/tier"
)

// scripted is an agent for what real ones can't be made to do. Its actions are files in its state
// directory.
func scripted(t *testing.T, o options) *subject {
	t.Setenv("OCF_ROOT", t.TempDir())
	t.Setenv("HA_RSCTMP", t.TempDir())
	write(t, pathOf("own"), "#!/bin/sh\ncd \"$HA_RSCTMP\"\necho $1 >>calls\n. ./$1\n")
	s := newSubject(t, "own", o)
	s.on("meta-data", "echo '"+sample+"'")
	s.on("start", "touch up")
	s.on("stop", "rm -f up")
	s.on("monitor", "[ -e up ] || exit 7")
	return s
}

func (s *subject) on(action, script string) { write(s.t, stateDir()+"/"+action, script) }

func (s *subject) called(action string, want int) {
	s.t.Helper()
	calls, _ := os.ReadFile(stateDir() + "/calls")
	if got := strings.Count(string(calls), action); got != want {
		s.t.Fatalf("%s was called %d times, want %d", action, got, want)
	}
}

func TestExitCodes(t *testing.T) {
	s := scripted(t, nil)
	for want, codes := range map[service.State][]int{
		service.Running: {190}, service.Invalid: {2, 3, 4, 5, 6, 127}, service.Failed: {1, 8, 9, 42, 191},
	} {
		for _, code := range codes {
			s.reload()
			s.on("monitor", fmt.Sprint("echo ocf-exit-reason:because >&2; exit ", code))
			s.finds(service.Stopped, want, fmt.Sprintf("because (exit status %d)", code))
		}
	}
	s.on("monitor", "kill -9 $$")
	s.finds(service.Running, service.Unknown, "killed")
}

func TestEnvironment(t *testing.T) {
	s := scripted(t, options{"password": "two $words", checkLevel: "10"})
	t.Setenv("PATH", "/usr/bin:/bin")
	t.Setenv("NOTIFY_SOCKET", "the daemon's")
	s.on("monitor", `echo "$OCF_RESOURCE_INSTANCE,$OCF_RESKEY_password,$NOTIFY_SOCKET,${PATH##*:},$OCF_RESKEY_CRM_meta_timeout,$OCF_RESKEY_CRM_meta_interval,$OCF_CHECK_LEVEL" >seen`)
	for expected, end := range map[service.State]string{service.Stopped: "0,", service.Running: "10000,10"} {
		s.Inspect(t.Context(), expected)
		if got, want := shell(t, `cat "$HA_RSCTMP/seen"`), "web-own,two $words,,/sbin,72000,"+end; got != want {
			t.Errorf("%s: got %s, want %s", expected, got, want)
		}
	}
}

func TestOnlyTheThirdTimeOutInARowIsAFailure(t *testing.T) {
	s := scripted(t, nil)
	timesOut := func(expected service.State, states ...service.State) {
		t.Helper()
		s.on("monitor", "sleep 600")
		for _, want := range states {
			s.findsIn(s.within(20*time.Millisecond), expected, want, "")
		}
	}
	timesOut(service.Stopped, service.Unknown, service.Unknown, service.Unknown)
	timesOut(service.Running, service.Unknown, service.Unknown)
	s.on("monitor", "true")
	s.finds(service.Running, service.Running, "")
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	s.findsIn(cancelled, service.Running, service.Unknown, "")
	timesOut(service.Running, service.Unknown, service.Unknown, service.Failed)
}

func TestAHangingMonitorIsNotRunBesideItself(t *testing.T) {
	tier.Lab(t)
	s := scripted(t, nil)
	disk, thaw := deaddisk.New(t)
	ctx, hang := deaddisk.Hang(t, disk)
	s.on("monitor", hang)
	s.findsIn(ctx, service.Running, service.Unknown, "hangs in the kernel")
	s.on("monitor", "exit 7")
	s.reload()
	for _, want := range []service.State{service.Unknown, service.Unknown, service.Failed} {
		s.findsIn(s.within(50*time.Millisecond), service.Running, want, "has not ended")
	}
	s.called("monitor", 1)
	must(t, s.Stop(s.within(patience)))
	thaw()
	s.finds(service.Stopped, service.Stopped, "")
}

func TestAHangingStartIsNotStopped(t *testing.T) {
	tier.Lab(t)
	s := scripted(t, nil)
	disk, thaw := deaddisk.New(t)
	ctx, hang := deaddisk.Hang(t, disk)
	s.on("start", hang)
	if err := s.Start(proc.For(ctx, "web")); err == nil || proc.Stuck("web") == nil {
		t.Fatalf("the group has no hanging program after: %v", err)
	}
	s.findsIn(s.within(50*time.Millisecond), service.Stopped, service.Unknown, "earlier start")
	thaw()
	s.stops()
}

func TestAFailureThatAStopDoesNotClear(t *testing.T) {
	for name, row := range map[string]struct {
		started bool
		stop    string
		want    service.State
	}{
		"is no stray if nothing ever ran": {false, "true", service.Invalid},
		"stays if the stop fails":         {false, "false", service.Failed},
		"stays if the item was started":   {true, "true", service.Failed},
	} {
		t.Run(name, func(t *testing.T) {
			s := scripted(t, nil)
			if row.started {
				s.starts()
			}
			s.on("monitor", "false")
			s.on("stop", row.stop)
			s.finds(service.Stopped, service.Failed, "")
			_ = s.Stop(s.within(patience))
			s.finds(service.Stopped, row.want, "")
			s.finds(service.Stopped, row.want, "")
		})
	}
}

func TestAnActiveItemIsInvalidOnlyOnceItIsSeenStopped(t *testing.T) {
	s := scripted(t, nil)
	s.starts()
	s.on("monitor", "exit 5")
	s.finds(service.Running, service.Unknown, "may still be running")
	s.on("monitor", "[ $OCF_RESKEY_CRM_meta_interval = 0 ] && exit 7; exit 5")
	s.finds(service.Running, service.Invalid, "not installed")
	must(t, os.Remove(pathOf("own")))
	s.finds(service.Stopped, service.Invalid, "install the package")
	s.finds(service.Running, service.Unknown, "install the package")
}

func TestAnUpgradeThatDropsAnOptionLeavesTheStop(t *testing.T) {
	s := scripted(t, options{"mode": "fast"})
	s.starts()
	s.starts()
	s.called("meta-data", 1)
	s.on("meta-data", "echo '"+strings.ReplaceAll(sample, `"mode"`, `"speed"`)+"'")
	shell(t, "echo >>"+pathOf("own"))
	s.finds(service.Running, service.Running, "")
	s.stops()
	s.finds(service.Stopped, service.Invalid, `no option "mode"`)
	s.failsToStart(`no option "mode"`)
	s.called("start", 1)
}

func TestAnAgentThatOthersCouldChangeIsNotRun(t *testing.T) {
	s := scripted(t, nil)
	must(t, os.Chmod(pathOf("own"), 0o777))
	s.finds(service.Stopped, service.Invalid, "everybody may write")
	s.failsToStart("everybody may write")
	s.called("\n", 0)
}

func TestTheReasonFollowsMuchOutputAndHasNoSecret(t *testing.T) {
	s := scripted(t, options{"password": "hunter22"})
	s.on("start", `seq 50000; echo "ocf-exit-reason:$OCF_RESKEY_password is wrong" >&2; echo bye; exit 1`)
	s.failsToStart("*** is wrong (exit status 1)")
	s.on("start", `echo "trying $OCF_RESKEY_password"; kill -9 $$`)
	s.failsToStart("trying ***")
	if log := s.log.String(); strings.Contains(log, "hunter22") || !strings.Contains(log, "bye") {
		t.Errorf("the log is %s", log)
	}
}

// The service stays in the agent's process group, and writes to the output that it inherited.
func TestAServiceOutlivesTheDaemon(t *testing.T) {
	const asDaemon = "SOLEVIP_TEST_DAEMON"
	if os.Getenv(asDaemon) != "" {
		must(t, os.WriteFile("/proc/self/oom_score_adj", []byte("123"), 0))
		_, err := proc.EndLeftovers(stateDir() + "/programs")
		must(t, err)
		newSubject(t, "own", nil).starts()
		return
	}
	s := scripted(t, nil)
	s.on("start", `touch up
		(while [ -e up ] && [ ! -e go ]; do sleep 0.02; done; seq 100000 && cat /proc/self/oom_score_adj >alive) &`)
	for range 2 {
		daemon := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		daemon.Env = append(os.Environ(), asDaemon+"=1")
		if out, err := daemon.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	if score := shell(t, `cd "$HA_RSCTMP"; touch go; until [ -s alive ]; do sleep 0.02; done; cat alive`); score != "0" {
		t.Errorf("the service has the OOM score %s", score)
	}
	s.called("start", 1)
}
