package agent

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/service"
)

// checkLevel is the option that asks for a deeper monitor. No meta-data lists it.
const checkLevel = "OCF_CHECK_LEVEL"

func root() string { return cmp.Or(os.Getenv("OCF_ROOT"), "/usr/lib/ocf") }

// stateDir is where agents note what they have started. A reboot must empty it.
func stateDir() string { return cmp.Or(os.Getenv("HA_RSCTMP"), "/run/resource-agents") }

// searchPath is the daemon's, with the directories that cron or su may have left out.
func searchPath() string {
	dirs := filepath.SplitList(os.Getenv("PATH"))
	for _, dir := range []string{"/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"} {
		if !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
	}
	return strings.Join(dirs, ":")
}

// baseEnvironment is what every action gets. Of two values for a name, the later one counts.
func baseEnvironment(a service.Agent, instance string) []string {
	return proc.Env("PATH="+searchPath(), "OCF_ROOT="+root(), "HA_RSCTMP="+stateDir(),
		"OCF_RA_VERSION_MAJOR=1", "OCF_RA_VERSION_MINOR=1", "OCF_RESOURCE_INSTANCE="+instance,
		"OCF_RESOURCE_PROVIDER="+a.Provider, "OCF_RESOURCE_TYPE="+a.Type)
}

// environment adds the options, and two variables of Pacemaker's that many agents rely on.
func environment(ctx context.Context, spec service.Spec, do action) []string {
	env := baseEnvironment(spec.Agent, spec.Name)
	for name, value := range spec.Agent.Options {
		switch {
		case strings.ContainsRune(name+value, 0): // it can't be passed, and the item won't start
		case name != checkLevel:
			env = append(env, "OCF_RESKEY_"+name+"="+value)
		case do.recurring:
			env = append(env, checkLevel+"="+value)
		}
	}
	var interval time.Duration
	if do.recurring {
		interval = spec.Timing.Interval
	}
	left := defaultTimeout
	if deadline, ok := ctx.Deadline(); ok {
		left = time.Until(deadline)
	}
	return append(env,
		fmt.Sprint("OCF_RESKEY_CRM_meta_interval=", interval.Milliseconds()),
		fmt.Sprint("OCF_RESKEY_CRM_meta_timeout=", announced(left).Milliseconds()))
}

// announced is the time-out that the agent is given. Some agents count their sleeps up to it before
// they send KILL, so it is a fifth shorter than the real one. With less than two seconds, Filesystem
// would not even try to unmount.
func announced(left time.Duration) time.Duration {
	return max((left - left/5).Round(time.Second), 2*time.Second)
}
