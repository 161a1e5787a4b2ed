package doctor

import (
	"path"
	"slices"

	"github.com/solevip/solevip/internal/problem"
)

// ArbiterUnit runs an arbiter without privilege. While it is enabled, solevip.service is its alias.
const ArbiterUnit = "solevip-arbiter.service"

// arbiterRules are those of unitRules that apply to a daemon without hooks and addresses.
func arbiterRules() []unitRule {
	rules := []unitRule{
		{"UnitFileState", is("disabled"), "the daemon isn't started at boot", "systemctl enable solevip-arbiter"},
		// systemd takes a running solevip.service for this unit as soon as the alias exists.
		{"ControlGroup", func(v string) bool { return path.Base(v) != ArbiterUnit }, "the daemon was started by the members' unit, so it still runs as root", "systemctl restart solevip"},
	}
	for _, r := range unitRules {
		if !slices.Contains([]string{"UnitFileState", "KillMode", "RuntimeDirectoryPreserve"}, r.key) {
			rules = append(rules, r)
		}
	}
	return rules
}

// arbiterUnit judges the settings of [ArbiterUnit].
func arbiterUnit(unit map[string]string, n Node) []Finding {
	if n.Member {
		return []Finding{fault(Problem, problem.UnitSetting, "service", ArbiterUnit+" is enabled on a member, and can't start its daemon",
			"systemctl stop solevip; systemctl disable solevip-arbiter; systemctl enable --now solevip")}
	}
	if out := brokenRules(unit, arbiterRules()); len(out) > 0 {
		return out
	}
	return []Finding{passed("service", ArbiterUnit+" is set up correctly")}
}
