package unit

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/solevip/solevip/internal/host/durable"
)

// The package's script postremove.sh knows these names, too.
const (
	persistentDir = "/etc/systemd/system"
	runtimeDir    = "/run/systemd/system" // for a read-only /etc
	dropInName    = "solevip-gate.conf"
)

var unitDirs = []string{persistentDir, runtimeDir}

// listedAs is the key for the name in solevip's file. systemd ignores keys that begin with X-.
const listedAs = "X-SolevipItem="

// dropIn is the file that ties a unit to its gate.
type dropIn struct{ dir, unit, text string }

func dropInText(g gates, id, name string) string {
	text := `# Written by solevip, which removes this file when the unit leaves "services".
# The unit starts only on the node that holds its group. See solevip status.
[Unit]
` + listedAs + name + "\n" + g.condition(id) + "\n"
	if isService(id) {
		text += "\n# solevip restarts the unit, and counts the restarts.\n[Service]\nRestart=no\n"
	}
	return text
}

func readDropIn(dir, id string) (d dropIn, found bool) {
	d = dropIn{dir: dir, unit: id}
	text, _ := os.ReadFile(d.path())
	d.text = string(text)
	return d, d.text != ""
}

// readDropIns returns those of all daemons.
func readDropIns() (all []dropIn) {
	for _, dir := range unitDirs {
		entries, _ := os.ReadDir(dir)
		for _, e := range entries {
			if id, ok := strings.CutSuffix(e.Name(), ".d"); ok {
				if d, found := readDropIn(dir, id); found {
					all = append(all, d)
				}
			}
		}
	}
	return all
}

func (d dropIn) path() string         { return filepath.Join(d.dir, d.unit+".d", dropInName) }
func (d dropIn) has(line string) bool { return strings.Contains(d.text, "\n"+line+"\n") }
func (d dropIn) uses(g gates) bool    { return d.has(g.condition(d.unit)) }

// hasGate is false after somebody has taken the condition out, to start the unit by hand.
func (d dropIn) hasGate() bool { return strings.Contains(d.text, "\nConditionPathExists=") }

// write is durable, because the boot after a fence is the one that needs the file.
func (d dropIn) write() (changed bool, err error) {
	if old, _ := readDropIn(d.dir, d.unit); old == d {
		return false, nil
	}
	if err := os.MkdirAll(filepath.Dir(d.path()), 0o755); err != nil {
		return false, err
	}
	if err := durable.WriteFileWith(d.path(), []byte(d.text), func(f *os.File) error { return f.Chmod(0o644) }); err != nil {
		return false, err
	}
	return true, durable.SyncDir(d.dir)
}

func (d dropIn) remove() error {
	err := os.Remove(d.path())
	_ = os.Remove(filepath.Dir(d.path())) // it stays if it has other drop-ins
	return err
}
