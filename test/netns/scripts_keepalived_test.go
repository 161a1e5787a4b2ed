package netns_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// loneRouter is node a of a pair, without b. Its interface outer is down, and leads to a client.
type loneRouter struct {
	*pair
	keepalived bool
}

// withBothPrograms runs a story with keepalived, and with solevip on what import makes of the same file.
func withBothPrograms(t *testing.T, story func(*testing.T, loneRouter)) {
	t.Parallel()
	for name, program := range map[string]string{"keepalived": lab.Keepalived, "solevip": lab.Solevip} {
		t.Run(name, func(t *testing.T) { story(t, newLoneRouter(t, program)) })
	}
}

func newLoneRouter(t *testing.T, program string) loneRouter {
	t.Helper()
	need.Available(t, lab.Available(program))
	dir, err := os.MkdirTemp("/root", ".solevip-test-")
	if err != nil {
		t.Fatal(err)
	}
	r := loneRouter{&pair{t: t, name: "svlone" + unique(), dir: dir, daemons: map[string]*exec.Cmd{}, log: map[string]*bytes.Buffer{"a": {}}}, program == lab.Keepalived}
	t.Cleanup(func() {
		r.stop("a")
		left, _ := exec.Command("ip", "netns", "pids", r.name+"a").Output()
		for word := range strings.FieldsSeq(string(left)) {
			if pid, err := strconv.Atoi(word); err == nil {
				_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended since
			}
		}
		if t.Failed() {
			t.Log(r.text("log"))
		}
		r.end()
	})
	r.run("ip", "netns", "add", r.name+"a")
	r.run("ip", "netns", "add", r.name+"sw")
	for _, c := range []string{
		"a link set lo up", "a link add eth0 up type veth peer name eth1", "a link set eth1 up", "a address add 192.0.2.1/24 dev eth0",
		"a link add outer type veth peer name client netns " + r.name + "sw", "sw link set client up", "sw link set lo up",
		"sw address add 198.51.100.1/24 dev client", "sw address add 2001:db8:1::1/64 dev client nodad",
		"sw address add 203.0.113.1/32 dev lo", "sw address add 2001:db8:2::1/128 dev lo",
	} {
		words := strings.Fields(c)
		r.ip(words[0], words[1:]...)
	}
	return r
}

func (r loneRouter) at(name string) string { return filepath.Join(r.dir, name) }

func (r loneRouter) text(name string) string {
	b, _ := os.ReadFile(r.at(name))
	return string(b)
}

// script writes one that runs in the router's folder.
func (r loneRouter) script(name, body string) { r.write(name, "#!/bin/sh\ncd "+r.dir+"\n"+body+"\n") }

// configure writes keepalived's file, with lines above its instance and within it, and imports it. DIR is the router's folder.
func (r loneRouter) configure(above, within string) {
	r.write("keepalived.conf", strings.ReplaceAll(fmt.Sprintf("global_defs {\nrouter_id a\nscript_user root\nvrrp_version 3\n}\n%s\nvrrp_instance web {\n"+
		"interface eth0\nvirtual_router_id 51\nadvert_int 0.2\nvirtual_ipaddress {\n192.0.2.100/24\n}\n%s\n}\n", above, within), "DIR", r.dir))
	if !r.keepalived {
		r.run(solevip, "import", "-f", r.at("solevip.yaml"), r.at("keepalived.conf"))
	}
}

func (r loneRouter) start() {
	argv := []string{solevip, "run", "-c", r.at("solevip.yaml"), "--node", "a", "--state-dir", r.at("state"), "--run-dir", r.at("run")}
	if r.keepalived {
		argv = []string{"keepalived", "-n", "-l", "-P", "-f", r.at("keepalived.conf"), "-p", r.at("k.pid"), "-r", r.at("v.pid")}
	}
	log, err := os.OpenFile(r.at("log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		r.t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command("ip", append([]string{"netns", "exec", r.name + "a"}, argv...)...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		r.t.Fatal(err)
	}
	r.daemons["a"] = cmd
}

// reload returns when the daemon has begun to work with its file anew.
func (r loneRouter) reload() {
	if !r.keepalived {
		r.run(solevip, "reload", "--run-dir", r.at("run"))
		return
	}
	if err := r.daemons["a"].Process.Signal(syscall.SIGHUP); err != nil {
		r.t.Fatal(err)
	}
	r.await("keepalived reloads", func() bool { return strings.Contains(r.text("log"), "Reloading\n") })
}

// output is all that a program in the router's namespace writes, whatever its exit status.
func (r loneRouter) output(argv ...string) string {
	out, _ := exec.Command("ip", append([]string{"netns", "exec", r.name + "a"}, argv...)...).CombinedOutput()
	return string(out)
}

func (r loneRouter) status() string { return r.output(solevip, "status", "--run-dir", r.at("run")) }

func (r loneRouter) await(what string, is func() bool) {
	r.t.Helper()
	for end := time.Now().Add(patience); !is(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			r.t.Fatalf("waited in vain: %s", what)
		}
	}
}

// grows waits for more lines in a file, which shows that their writer lives.
func (r loneRouter) grows(what, name string) {
	r.t.Helper()
	lines := func() int { return strings.Count(r.text(name), "\n") }
	before := lines()
	r.await(what, func() bool { return lines() >= before+3 })
}

// aService notes its start and its end in NAME.life, and that it lives in NAME. It writes to its standard output, too.
const aService = `echo start >>$1.life; trap 'echo TERM >>$1.life; exit' TERM; while echo a line of the log; do echo >>$1; sleep 0.1; done`

func TestANotifyScriptThatNeverEnds(t *testing.T) {
	tier.Lab(t)
	withBothPrograms(t, func(t *testing.T, r loneRouter) {
		r.script("service", aService)
		r.script("master", "nohup ./service behind &\nexec ./service before")
		r.script("note", "echo $* >>told")
		r.configure("", `notify_master DIR/master
notify "DIR/note any"
notify_fault "DIR/note fault"
notify_stop "DIR/note stop"`)
		r.start()
		r.grows("the script runs", "before")

		r.reload()
		r.grows("the script outlives a reload", "before")
		r.await("the one behind it is not lost", func() bool { return strings.Contains(r.text("told"), "web MASTER") })
		r.ip("a", "link", "set", "eth1", "down")
		r.await("the next script runs", func() bool { return strings.Contains(r.text("told"), "fault\n") })
		r.grows("the first one runs beside it", "before")

		r.stop("a")
		r.await("the stop is notified", func() bool { return strings.Contains(r.text("told"), "stop") })
		r.await("the script gets SIGTERM with the daemon's end", func() bool { return r.text("before.life") == "start\nTERM\n" })
		r.grows("what it started stays", "behind")
	})
}

// The next daemon keeps the address and notifies nobody of that, so the service must stay.
func TestANotifyScriptOfADaemonThatCrashed(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	r := newLoneRouter(t, lab.Solevip)
	r.script("service", aService)
	r.configure("", `notify_master "DIR/service web"`)
	r.start()
	r.grows("the script runs", "web")
	_ = r.daemons["a"].Process.Kill()
	r.stop("a")
	r.start()
	r.await("the next daemon holds the group", func() bool { return strings.Contains(r.status(), " holder ") })
	r.grows("the script stays", "web")
	if runID := r.text("web.life"); strings.Contains(runID, "TERM") {
		t.Errorf("before the stop: %q", runID)
	}
	r.stop("a")
	r.await("the stop ends it", func() bool { // a daemon that came too late to keep the address has run a second one
		return strings.Count(r.text("web.life"), "start") == strings.Count(r.text("web.life"), "TERM")
	})
}

const trackedScript = "vrrp_script web {\nscript DIR/check\ninterval 1\ntimeout %d\n}"

func TestATrackedScriptRestartsItsService(t *testing.T) {
	tier.Lab(t)
	withBothPrograms(t, func(t *testing.T, r loneRouter) {
		r.script("service", aService)
		r.script("check", "echo >>runs\nif mkdir started; then nohup ./service web & fi")
		r.configure(fmt.Sprintf(trackedScript, 60), "track_script {\nweb\n}")
		r.start()
		r.grows("the check runs again and again", "runs")
		r.grows("the service stays", "web")
		r.stop("a")
		r.grows("also without the daemon", "web")
	})
}

func TestATrackedScriptCleansUpAtItsTimeout(t *testing.T) {
	tier.Lab(t)
	withBothPrograms(t, func(t *testing.T, r loneRouter) {
		r.script("check", "trap 'echo >>cleaned; exit 1' TERM\nsleep 1000 & wait")
		r.configure(fmt.Sprintf(trackedScript, 1), "track_script {\nweb\n}")
		r.start()
		r.await("the script gets SIGTERM", func() bool { return r.text("cleaned") != "" })
	})
}

// A keepalived that is built with libmagic has the shell run such scripts. Debian's runs none of them.
func TestScriptsWithoutAnInterpreterLine(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	r := newLoneRouter(t, lab.Solevip)
	for name, text := range map[string]string{"reader": "exec cat $1 >>DIR/read", "check": "echo >>DIR/runs", "master": "echo >>DIR/masters"} {
		r.write(name, strings.ReplaceAll(text, "DIR", r.dir))
		r.run("chmod", "+x", r.at(name))
	}
	r.configure("global_defs {\nvrrp_notify_fifo DIR/fifo\nvrrp_notify_fifo_script DIR/reader\n}\n"+fmt.Sprintf(trackedScript, 60),
		"track_script {\nweb\n}\nnotify_master DIR/master")
	if said := r.output(solevip, "check", r.at("solevip.yaml"), "--node", "a"); strings.Count(said, "/bin/sh runs it") != 3 || !strings.Contains(said, "is fine") {
		t.Errorf("check says\n%s", said)
	}
	r.start()
	r.await("they run", func() bool {
		return strings.Contains(r.text("read"), `INSTANCE "web" MASTER`) && r.text("runs") != "" && r.text("masters") != ""
	})
}

func TestCheckAndDoctorFindScriptsThatMoveNothing(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	r := newLoneRouter(t, lab.Solevip)
	r.script("check", "pidof my-web-server || systemctl stop keepalived") // no daemon runs it here
	r.configure(fmt.Sprintf(trackedScript, 1), "track_script {\nweb\n}")
	says := func(want string) {
		t.Helper()
		for _, verb := range []string{"check", "doctor"} {
			said := r.output(solevip, verb, "-c", r.at("solevip.yaml"), "--node", "a", "--state-dir", r.at("state"))
			if !strings.Contains(strings.Join(strings.Fields(said), " "), want) {
				t.Errorf("%s doesn't say %q:\n%s", verb, want, said)
			}
		}
	}
	says("line 3 of " + r.at("check") + " stops keepalived")
	r.remove("solevip.yaml")
	r.configure("", `notify_master "no-such-program now"`)
	says(`"no-such-program" is no program in the PATH that scripts get`)
}
