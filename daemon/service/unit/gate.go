package unit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/host/userspace"
)

// gates are the files that let units start. Their paths contain the boot id, so a power cut closes
// them even if the run directory is on a disk. A soft reboot keeps that id: see [gates.closeAtStart].
type gates struct{ runDir string }

const gateDir = "may-run"

// check refuses a run directory that a unit file can't name.
func (g gates) check() error {
	if !filepath.IsAbs(g.runDir) || !utf8.ValidString(g.runDir) || strings.ContainsFunc(g.runDir, unicode.IsControl) {
		return fmt.Errorf("the run directory %q can't be written into a unit", g.runDir)
	}
	return nil
}

// condition is the line of a drop-in. systemd expands specifiers in it, and takes the rest literally.
//
// An assertion would make a refused start fail. That would break the upgrade of each package whose
// script restarts its service by invoke-rc.d.
func (g gates) condition(id string) string {
	return "ConditionPathExists=" + filepath.Join(strings.ReplaceAll(g.runDir, "%", "%%"), gateDir, "%b", id)
}

func (g gates) path(id string) (string, error) {
	boot := proc.BootID()
	if boot == "" {
		return "", errors.New("the kernel's boot id can't be read")
	}
	return filepath.Join(g.runDir, gateDir, strings.ReplaceAll(boot, "-", ""), id), nil
}

// closeAtStart has a soft reboot close the gates that a daemon has left open, before their units start.
func (g gates) closeAtStart() error {
	if err := g.check(); err != nil {
		return err
	}
	return userspace.RemoveAtStart(filepath.Join(g.runDir, gateDir, "*", "*"))
}

// isOpen is true in case of doubt.
func (g gates) isOpen(id string) bool {
	path, err := g.path(id)
	if err != nil {
		return true
	}
	_, err = os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

func (g gates) open(id string) error {
	path, err := g.path(id)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, nil, 0o644)
}

func (g gates) close(id string) error {
	path, err := g.path(id)
	if err != nil {
		return err
	}
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
