package autottl

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/solevip/solevip/config"
)

// Running has the times that a daemon uses. Its file alone doesn't give them.
type Running struct {
	TTL      time.Duration `json:"ttl_ns"`
	Watchdog time.Duration `json:"watchdog_ns,omitempty"`
}

// runningFile is named like the copy of the configuration, because a clean stop removes both.
func runningFile(runDir string) string { return filepath.Join(runDir, "in-force.times.json") }

// ReadRunning returns what the last daemon saved. It is zero after a daemon of an older release.
func ReadRunning(runDir string) (r Running) {
	text, _ := os.ReadFile(runningFile(runDir))
	if json.Unmarshal(text, &r) != nil {
		return Running{}
	}
	return r
}

// SaveRunning saves a node's times for the checks of a reload, and for the next process.
func SaveRunning(runDir string, c config.Config, node string) error {
	r := Running{TTL: c.Timing.TTL}
	if self, _ := c.Node(node); self.Watchdog != nil {
		r.Watchdog = self.Watchdog.Timeout
	}
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	path := runningFile(runDir)
	if err := os.WriteFile(path+".new", text, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// KeepWatchdog returns the configuration without a longer timeout for the node's watchdog than the
// running one. The inherited lease would not cover a longer timeout, so the new process could not feed
// the armed watchdog until its first renewal.
func (r Running) KeepWatchdog(c config.Config, node string) config.Config {
	c.Cluster.Nodes = slices.Clone(c.Cluster.Nodes)
	for i, n := range c.Cluster.Nodes {
		if n.Name == node && n.Watchdog != nil && r.Watchdog > 0 && r.Watchdog < n.Watchdog.Timeout {
			c.Cluster.Nodes[i].Watchdog = &config.NodeWatchdog{Device: n.Watchdog.Device, Timeout: r.Watchdog}
		}
	}
	return c
}
