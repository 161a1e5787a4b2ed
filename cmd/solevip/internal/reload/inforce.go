package reload

import (
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/problem"
)

// InForce is what the daemon with a run directory works with. It is read once: with thousands of groups that takes a second.
type InForce struct {
	RunDir  string
	Known   bool // a daemon left a copy of its file, and this release can read that
	Conf    config.Config
	cost    time.Duration // the processor time of this process while it parsed that
	held    []string      // the groups that are up
	refuses bool          // the daemon takes no part in the file's ledger
}

// InLedger reports whether the daemon takes part in a ledger.
func (is InForce) InLedger() bool { return is.Known && is.Conf.Protected() && !is.refuses }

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

// A new process renews its leases after about parsesPerStart times what it takes to parse its file.
// Where the file in force is too small to measure that, it is taken to be parsePerGroup.
const parsesPerStart, parsePerGroup = 4, 200 * time.Microsecond

// TooSlow refuses a reload that the leases would not outlast: the addresses would go down, and the node might be fenced.
func (is InForce) TooSlow(file, node string, next config.Config) config.Errors {
	groups, each := max(len(is.Conf.Groups), len(next.Groups)), parsePerGroup
	if len(is.Conf.Groups) >= app.ManyGroups {
		each = is.cost / time.Duration(len(is.Conf.Groups))
	}
	needs, has := parsesPerStart*each*time.Duration(groups), is.Conf.Timing.Slack()
	if !is.Known || len(is.held) == 0 || needs < has {
		return nil
	}
	return config.Errors{{
		Code: problem.FileCannotReload, File: file, Key: "groups", Section: "groups",
		What: fmt.Sprintf("a reload with %d groups takes about %v here, and what is up lasts only %v without the daemon", groups, needs.Round(100*time.Millisecond), has),
		Hint: fmt.Sprintf("restart the daemon, or move its groups away first with solevip node standby %s; a longer ledger.ttl allows later reloads", node),
	}}
}
