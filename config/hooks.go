package config

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/solevip/solevip/config/internal/program"
	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/validate"
)

// Hooks are the programs that start and stop the service behind a group.
type Hooks struct {
	Promote Hook `mapstructure:"promote" short:"path"` // before the addresses are up
	Demote  Hook `mapstructure:"demote" short:"path"`  // before they go down
	Post    Hook `mapstructure:"post" short:"path"`    // afterwards; nothing waits for it
}

// Hook is a program. An empty Path means that there is no hook.
type Hook struct {
	Path    string        `mapstructure:"path" file:"true" required:"true" hint:"write the program's absolute path"`
	Args    []string      `mapstructure:"args" hint:"write args: [...]"`
	Timeout time.Duration `mapstructure:"timeout" computed:"30s (demote in a lease group: the slack)" range:"10ms-1h"`
}

// IsZero reports whether there is no hook.
func (h Hook) IsZero() bool { return h.Path == "" }

const defaultHookTimeout = 30 * time.Second

func validateHooks(rep *report.Report, c *Config, g *Group, path string) {
	hooks := []struct {
		name string
		hook *Hook
	}{{"promote", &g.Hooks.Promote}, {"demote", &g.Hooks.Demote}, {"post", &g.Hooks.Post}}
	for _, h := range hooks {
		p := path + "." + h.name
		if !validate.AbsolutePath(rep, p+".path", h.hook.Path) || h.hook.Path == "" {
			continue
		}
		if strings.HasSuffix(h.hook.Path, "/") || filepath.Clean(h.hook.Path) == "/" {
			rep.Error(p+".path", "is a directory", "write the program's path")
		}
		if h.hook.Timeout == 0 && !rep.Has(p+".timeout") {
			h.hook.Timeout = defaultHookTimeout
			if h.name == "demote" && g.Protection == ProtectLease {
				h.hook.Timeout = c.Timing.Slack()
			}
		}
	}
	if g.Protection != ProtectVRRP {
		validateDemote(rep, c, g, path)
	}
}

// validateDemote keeps the demote hook within the lease, if the lease is the only protection. A
// hook that starts when a beat is due must end before the addresses go down, even if no further
// beat succeeds. It then also ends before they come up elsewhere. A group with protection fence
// needs no limit, because its successor waits for the release or cuts the power.
func validateDemote(rep *report.Report, c *Config, g *Group, path string) {
	demote, t := g.Hooks.Demote, c.Timing
	if g.Hooks.Promote.Path != "" && !rep.Has(path+".demote") {
		rep.Warn(path, "there is a promote hook and no demote hook: anything that the promote hook starts keeps running after a failover", "add a demote hook that stops it")
	}
	if g.Protection != ProtectLease || demote.Timeout <= t.Slack() || t.Slack() <= 0 || rep.HasError("ledger") {
		return
	}
	hint := "shorten it"
	if ttl := ttlFor(demote.Timeout); ttl <= longestTTL {
		hint = fmt.Sprintf("shorten it, or write ledger: {ttl: %v}", ttl)
	}
	rep.Error(path+".demote.timeout", fmt.Sprintf("%v doesn't fit into the lease: ttl %v - renewal interval %v - margin %v = %v",
		demote.Timeout, t.TTL, t.RenewInterval, t.Margin, t.Slack()), hint)
}

func resolveHooks(rs *resolver, h Hooks, path string) {
	rs.programs.Inspect(program.Invocation{Key: path + ".promote.path", Path: h.Promote.Path})
	rs.programs.Inspect(program.Invocation{Key: path + ".demote.path", Path: h.Demote.Path})
	rs.programs.Inspect(program.Invocation{Key: path + ".post.path", Path: h.Post.Path})
}
