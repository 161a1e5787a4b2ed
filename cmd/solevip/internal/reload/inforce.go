package reload

import (
	"cmp"
	"fmt"
	"os"
	"reflect"
	"syscall"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/autottl"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/problem"
)

// InForce describes the running daemon's configuration. Read it only once: with thousands of groups
// that takes a second.
type InForce struct {
	RunDir  string
	Known   bool // the daemon saved a copy of its file, and this release can parse it
	Conf    config.Config
	cost    time.Duration // the processor time spent on parsing that copy
	held    []string      // the groups that are up
	refuses bool          // the daemon takes no part in the file's ledger
}

// InLedger reports whether the daemon takes part in a ledger.
func (is InForce) InLedger() bool { return is.Known && is.Conf.Protected() && !is.refuses }

// sameNetwork reports whether a configuration keeps the cluster, the ledger, and all addresses,
// routes and ports.
func (is InForce) sameNetwork(next config.Config) bool {
	network := func(c config.Config) []any {
		c.Ledger.Failsafe = false // its default depends on the groups
		all := []any{c.Cluster, c.Ledger, c.VirtualServers}
		for _, g := range c.Groups {
			all = append(all, g.Name, g.Members, g.Instances, g.NodePort, g.VirtualServers)
		}
		return all
	}
	return is.Known && reflect.DeepEqual(network(is.Conf), network(next))
}

// ReadInForce reads what the daemon saved in its run directory.
func ReadInForce(file, runDir string) InForce {
	is := InForce{RunDir: runDir}
	if runDir == "" {
		return is
	}
	is.held = daemon.Held(runDir)
	_, err := os.Stat(app.Paths{RunDir: runDir}.Refusal())
	is.refuses = err == nil
	if text, err := os.ReadFile(copyIn(runDir)); err == nil {
		before := processorTime()
		is.Conf, err = config.Parse(file, text, config.Options{})
		is.Known, is.cost = err == nil, processorTime()-before
	}
	return is
}

func processorTime() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // it fails only for wrong arguments
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// A new process renews its leases after about parsesPerStart times the parse time of its file. If
// the current file is too small to measure, each group counts as parsePerGroup.
const parsesPerStart, parsePerGroup = 4, 200 * time.Microsecond

// TooSlow refuses a reload that would take longer than the leases last. The addresses would go
// down, and the node might be fenced.
func (is InForce) TooSlow(file, node string, next config.Config) config.Errors {
	groups, each := max(len(is.Conf.Groups), len(next.Groups)), parsePerGroup
	if len(is.Conf.Groups) >= app.ManyGroups {
		each = is.cost / time.Duration(len(is.Conf.Groups))
	}
	running := config.WithDefaultTTL(is.Conf, cmp.Or(autottl.ReadRunning(is.RunDir).TTL, config.ShortTTL))
	needs, has := parsesPerStart*each*time.Duration(groups), running.Timing.Slack()
	if !is.Known || len(is.held) == 0 || needs < has {
		return nil
	}
	return config.Errors{{
		Code: problem.FileCannotReload, File: file, Key: "groups", Section: "groups",
		What: fmt.Sprintf("a reload with %d groups takes about %v here, and the VIPs stay up for only %v without the daemon", groups, needs.Round(100*time.Millisecond), has),
		Hint: fmt.Sprintf("restart the daemon, or move its groups away first with solevip node standby %s; a longer ledger.ttl allows later reloads", node),
	}}
}
