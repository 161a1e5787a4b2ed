package app

import (
	"path/filepath"

	"github.com/solevip/solevip/daemon"
)

// Programs returns the path at which the daemon records its running hooks and scripts.
func (f Paths) Programs() string { return filepath.Join(f.RunDir, "programs") }

// Refusal returns the path of a marker file. It exists while the daemon refuses the configured
// ledger because the state directory belongs to another one.
func (f Paths) Refusal() string { return filepath.Join(f.RunDir, "ledger-refused") }

const (
	DefaultConfig   = "/etc/solevip/solevip.yaml"
	DefaultStateDir = "/var/lib/solevip"
	DefaultRunDir   = "/run/solevip"
)

// Paths say which node this is and where its files are. run and doctor share them.
type Paths struct{ Config, Node, StateDir, RunDir string }

// Own lists the file and the two directories, also by where their links lead.
func (f Paths) Own() (all []string) {
	for _, path := range []string{f.Config, f.StateDir, f.RunDir} {
		if whole, err := filepath.Abs(path); path != "" && err == nil {
			all = append(all, whole)
			if target, err := filepath.EvalSymlinks(whole); err == nil && target != whole {
				all = append(all, target)
			}
		}
	}
	return all
}

// Home returns the two directories that hold the node's identity.
func (f Paths) Home() daemon.Home { return daemon.Home{State: f.StateDir, Run: f.RunDir} }
