package nspawn

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// ownCgroup is the directory of this process's cgroup of version 2.
func ownCgroup() (string, error) {
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return "", err
	}
	groups, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	mount := regexp.MustCompile(`(?m)^\S+ (\S+) cgroup2 `).FindSubmatch(mounts)
	own := regexp.MustCompile(`(?m)^0::(.*)$`).FindSubmatch(groups)
	if mount == nil || own == nil {
		return "", errors.New("machines with systemd need cgroups of version 2, and none are mounted")
	}
	return filepath.Join(string(mount[1]), string(own[1])), nil
}

// removeCgroup removes a cgroup without processes, and those below it.
func removeCgroup(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if e.IsDir() {
			err = errors.Join(err, removeCgroup(filepath.Join(dir, e.Name())))
		}
	}
	return errors.Join(err, os.Remove(dir))
}

var firstOfItsNamespace = regexp.MustCompile(`(?m)^NSpid:.*\t1$`)

// initOf is the machine's PID 1, as the host numbers it. systemd moves itself to init.scope.
func (l *Lab) initOf(name string) (string, error) {
	for _, group := range []string{"os/payload", "os/payload/init.scope"} {
		pids, _ := os.ReadFile(filepath.Join(l.Cgroup, name, group, "cgroup.procs"))
		for pid := range strings.FieldsSeq(string(pids)) {
			status, _ := os.ReadFile("/proc/" + pid + "/status")
			// Until it has become systemd, the process may still have the host's root.
			if firstOfItsNamespace.Match(status) && strings.HasPrefix(string(status), "Name:\tsystemd\n") {
				return pid, nil
			}
		}
	}
	return "", fmt.Errorf("%s is not running", name)
}

// Powered reports whether the machine has power.
func (l *Lab) Powered(name string) bool {
	events, _ := os.ReadFile(filepath.Join(l.Cgroup, name, "cgroup.events"))
	return strings.Contains(string(events), "populated 1")
}
