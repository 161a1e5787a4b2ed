package nspawn

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// makeDisk writes what makes a machine differ from the system that it boots, and the settings of
// its power switch.
func (l *Lab) makeDisk(m Machine) error {
	for _, dir := range []string{"disk/etc/network", "disk/etc/systemd/system", "work", "root"} {
		if err := os.MkdirAll(l.path(m.Name, dir), 0o755); err != nil {
			return err
		}
	}
	var id [16]byte
	rand.Read(id[:])
	var errs []error
	for name, text := range map[string]string{
		"disk/etc/hostname":           m.Name + "\n",
		"disk/etc/machine-id":         fmt.Sprintf("%x\n", id),
		"disk/etc/resolv.conf":        "",
		"disk/etc/hosts":              l.hostsFile(),
		"disk/etc/network/interfaces": fmt.Sprintf("auto eth0\niface eth0 inet static\n address %s/24\n gateway %s\n", m.Address(), gateway),
		"settings":                    l.settings(m),
	} {
		errs = append(errs, os.WriteFile(l.path(m.Name, name), []byte(text), 0o644))
	}
	if m.Name == Client { // it has the database's package for the client programs only
		for _, unit := range []string{"mariadb.service", "mariadb.socket", "mariadb-extra.socket", "mysql.service", "postgresql.service", "postgresql@15-main.service"} {
			errs = append(errs, os.Symlink("/dev/null", l.path(m.Name, "disk/etc/systemd/system", unit)))
		}
	}
	return errors.Join(errs...)
}

// Replace powers a machine off, and starts a newly installed one with the same name and address.
func (l *Lab) Replace(name string) error {
	if err := l.PowerOff(name); err != nil {
		return err
	}
	m := l.Machine(name)
	if err := errors.Join(os.RemoveAll(l.path(name, "disk")), os.RemoveAll(l.path(name, "work")), l.makeDisk(m)); err != nil {
		return err
	}
	return l.PowerOn(name)
}

func (l *Lab) hostsFile() string {
	hosts := "127.0.0.1 localhost\n"
	for _, m := range l.Machines() {
		hosts += m.Address() + " " + m.Name + "\n"
	}
	return hosts
}

// settings are the shell variables that power.sh reads.
func (l *Lab) settings(m Machine) string {
	layer := l.Database
	if !m.Member && m.Name != Client && layer != Ansible {
		layer = None
	}
	layers := system(string(layer))
	if tools := layers + "-tools"; exists(tools) { // load generators and dump programs
		layers = tools + ":" + layers
	}
	for _, extra := range l.Extras {
		layers += ":" + system(string(extra))
	}
	var text strings.Builder
	for name, value := range map[string]string{
		"switch": l.Namespace("switch"),
		"netns":  l.Namespace(m.Name),
		"cgroup": filepath.Join(l.Cgroup, m.Name),
		"base":   system("base"),
		"layer":  layers,
		"mac":    fmt.Sprintf("02:00:00:00:00:%02x", m.host),
	} {
		fmt.Fprintf(&text, "%s='%s'\n", name, strings.ReplaceAll(value, "'", `'\''`))
	}
	return text.String()
}

// MoveDisk moves all that a machine has written, and will write, to another directory. The machine
// must be off. [Lab.Down] leaves that directory alone.
func (l *Lab) MoveDisk(name, dir string) error {
	for _, part := range []string{"disk", "work"} {
		from := filepath.Join(l.Dir, name, part)
		if out, err := exec.Command("mv", from, dir).CombinedOutput(); err != nil {
			return fmt.Errorf("disk of %s: %w: %s", name, err, out)
		}
		if err := os.Symlink(filepath.Join(dir, part), from); err != nil {
			return err
		}
	}
	return nil
}
