package agent

import (
	"context"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/ocf"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestDummy(t *testing.T) {
	tier.Lab(t)
	useRealAgents(t)
	s := newSubject(t, "Dummy", nil)
	s.finds(service.Stopped, service.Stopped, "")
	s.starts()
	must(t, os.Remove("/run/resource-agents/Dummy-web-Dummy.state"))
	s.finds(service.Running, service.Stopped, "No process state file found")
	s.starts()

	misspelt := newSubject(t, "Dummy", options{"Fake": "x"})
	misspelt.finds(service.Stopped, service.Running, "")
	misspelt.stops()
	misspelt.failsToStart("did you mean fake?")
	s.finds(service.Stopped, service.Stopped, "")
}

// disk returns a loop device with ext4.
func disk(t *testing.T) string {
	if !exists("/dev/loop-control") {
		need.Missing(t, "needs loop devices")
	}
	device := shell(t, "cd "+t.TempDir()+"; truncate -s 8M image; mkfs.ext4 -q image >/dev/null; losetup -f --show image")
	t.Cleanup(func() { shell(t, "losetup -d "+device) })
	return device
}

// lenient announces a near deadline but does not enforce it, so a busy machine fails no test.
type lenient struct{ context.Context }

func (lenient) Deadline() (time.Time, bool) { return time.Now().Add(5 * time.Second), true }

func TestFilesystemEvictsAShellThatIgnoresTERM(t *testing.T) {
	tier.Lab(t)
	useRealAgents(t)
	dir := t.TempDir()
	s := newSubject(t, "Filesystem", options{"device": disk(t), "directory": dir, "fstype": "ext4"})
	s.starts()
	shell(t, "cd "+dir+"; test -d lost+found; mkdir below; mount -t tmpfs below below")
	s.reload()
	s.starts()

	busy := exec.CommandContext(t.Context(), "sh", "-c", "trap '' TERM; touch busy; exec sleep 600")
	busy.Dir = dir
	must(t, busy.Start())
	go busy.Wait()
	shell(t, "until [ -e "+dir+"/busy ]; do sleep 0.02; done")
	must(t, s.Stop(lenient{s.within(patience)}))
	s.finds(service.Stopped, service.Stopped, "")
	if exists(dir+"/busy") || !strings.Contains(s.log.String(), "sleep 600") {
		t.Errorf("it is still mounted, or the log does not name the shell: %s", &s.log)
	}
}

func TestFilesystemLeavesAnotherDiskAlone(t *testing.T) {
	tier.Lab(t)
	useRealAgents(t)
	dir := t.TempDir()
	shell(t, "mount "+disk(t)+" "+dir)
	defer shell(t, "umount "+dir) // this fails if the agent has done it
	link := t.TempDir() + "/link"
	must(t, os.Symlink(dir, link))
	for name, o := range map[string]options{
		"disk":         {"device": disk(t), "directory": dir + "/", "fstype": "ext4"},
		"missing disk": {"device": "/dev/san/inactive", "directory": dir, "fstype": "ext4"},
		"link":         {"device": "/dev/san/inactive", "directory": link, "fstype": "ext4"},
		"NFS":          {"device": "127.0.0.1:/home", "directory": dir, "fstype": "nfs"},
		"bind":         {"device": t.TempDir(), "directory": dir, "fstype": "none", "options": "bind"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSubject(t, "Filesystem", o)
			s.finds(service.Stopped, service.Invalid, "another file system")
			s.failsToStart("another file system")
			_ = s.Stop(s.within(patience))
		})
	}
}

func TestFilesystemFindsAStrayBindMount(t *testing.T) {
	tier.Lab(t)
	useRealAgents(t)
	dir := t.TempDir()
	shell(t, "mount "+disk(t)+" "+dir)
	defer shell(t, "umount "+dir)
	for _, source := range []string{dir, dir + "/lost+found"} {
		s := newSubject(t, "Filesystem", options{"device": source, "directory": t.TempDir(), "fstype": "none", "options": "bind"})
		s.starts()
		s.reload()
		s.finds(service.Stopped, service.Running, "")
		s.stops()
	}
}

func TestNginx(t *testing.T) {
	tier.Lab(t)
	useRealAgents(t)
	dir := t.TempDir()
	conf, good := dir+"/nginx.conf", ocf.NginxConf("127.0.0.1:80", dir, dir)
	serves := func(want bool) {
		t.Helper()
		if _, err := http.Head("http://127.0.0.1/"); (err == nil) != want {
			t.Fatalf("nginx should serve: %v; the request ended with: %v", want, err)
		}
	}
	s := newSubject(t, "nginx", options{"configfile": conf, "httpd": ocf.Nginx(t)})
	s.finds(service.Stopped, service.Stopped, "") // the file's disk is not mounted yet

	write(t, conf, good+"typo;\n")
	s.failsToStart(`unknown directive "typo"`)
	s.stops()

	write(t, conf, good)
	s.starts()
	serves(true)

	shell(t, "pid=$(cat "+dir+"/nginx.pid); kill -9 $pid; while [ -e /proc/$pid ]; do sleep 0.02; done")
	s.finds(service.Running, service.Stopped, "")
	serves(true) // its worker is left
	s.stops()
	s.starts()

	// The agent evaluates this line in its shell, so an open quote breaks every action.
	unreadable := strings.Replace(good, "\nroot ", "\nroot \"", 1)
	write(t, conf, unreadable)
	s.finds(service.Running, service.Running, "")
	s.stops()
	serves(false)
	s.failsToStart("exit status 2")
	s.stops()
}

func TestAnythingIsCleanedUpAfterItsDeath(t *testing.T) {
	tier.Lab(t)
	useRealAgents(t)
	s := newSubject(t, "anything", options{"binfile": "/bin/sleep", "cmdline_options": "600"})
	s.starts()
	shell(t, "pid=$(cat /run/anything_web-anything.pid); kill $pid; while [ -e /proc/$pid ]; do sleep 0.02; done")
	s.finds(service.Running, service.Failed, "")
	s.stops()
}

// A mistake must not look like a stray, and a start with it must end in a proved stop.
func TestAMistakeCostsNoPower(t *testing.T) {
	tier.Lab(t)
	useRealAgents(t)
	dir, device := t.TempDir(), disk(t)
	write(t, dir+"/nginx.conf", ocf.NginxConf("127.0.0.1:port", dir, dir))
	for name, row := range map[string]struct {
		agent   string
		options options
		probe   service.State
	}{
		"state in no directory": {"Dummy", options{"state": dir + "/no/state"}, service.Stopped},
		"NUL in a value":        {"Dummy", options{"fake": "a\x00"}, service.Invalid},
		"misspelt device":       {"Filesystem", options{"devise": device, "directory": dir + "/m", "fstype": "ext4"}, service.Invalid},
		"wrong mount option":    {"Filesystem", options{"device": device, "directory": dir + "/m", "fstype": "ext4", "options": "notime"}, service.Stopped},
		"eviction off by typo":  {"Filesystem", options{"device": device, "directory": dir + "/m", "fstype": "ext4", "force_unmount": "ture"}, service.Invalid},
		"wrong port":            {"nginx", options{"httpd": ocf.Nginx(t), "configfile": dir + "/nginx.conf"}, service.Stopped},
		"no configuration":      {"nginx", options{"httpd": ocf.Nginx(t), "configfile": dir + "/none"}, service.Stopped},
		"no nginx":              {"nginx", options{"httpd": dir + "/none", "configfile": dir + "/none"}, service.Stopped},
		"no such user":          {"anything", options{"binfile": "/bin/true", "user": "no-such-user"}, service.Stopped},
		"no program":            {"anything", options{"binfile": dir + "/none", "monitor_hook": "false"}, service.Stopped},
		"nothing to export":     {"exportfs", options{"directory": dir + "/none", "clientspec": "127.0.0.1", "fsid": "1"}, service.Stopped},
		"wrong access mode":     {"LVM-activate", options{"vgname": "solevip-test", "vg_access_mode": "systemid"}, service.Invalid},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSubject(t, row.agent, row.options)
			s.finds(service.Stopped, row.probe, "")
			err := s.Start(s.within(patience))
			if err == nil {
				t.Error("it started")
			}
			t.Log(err)
			if row.probe == service.Stopped {
				s.stops()
			}
		})
	}
}
