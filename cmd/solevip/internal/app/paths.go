package app

import (
	"path/filepath"

	"github.com/solevip/solevip/daemon"
)

// Programs is where the daemon notes which of its programs run.
func (f Paths) Programs() string { return filepath.Join(f.RunDir, "programs") }

// Refusal is a file that exists while the daemon refuses its file's ledger, as the state directory belongs to another.
func (f Paths) Refusal() string { return filepath.Join(f.RunDir, "ledger-refused") }

const (
	DefaultConfig   = "/etc/solevip/solevip.yaml"
	DefaultStateDir = "/var/lib/solevip"
	DefaultRunDir   = "/run/solevip"
)

// Paths say which node this is and where its files are. run and doctor share them.
type Paths struct{ Config, Node, StateDir, RunDir string }

func (f Paths) Home() daemon.Home { return daemon.Home{State: f.StateDir, Run: f.RunDir} }
