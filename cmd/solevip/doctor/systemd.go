package doctor

import (
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// systemdDirs hold the files of systemd's parts, the first with the most say; see logind.conf(5).
var systemdDirs = []string{"etc/systemd", "run/systemd", "usr/local/lib/systemd", "usr/lib/systemd"}

// systemd is a file of systemd's parts with what is dropped in beside it, by section and key: "Login.HandlePowerKey".
func (m Machine) systemd(name string) map[string]string {
	out := map[string]string{}
	for _, dir := range systemdDirs {
		if text := m.read(path.Join(dir, name)); text != "" {
			settings(out, text)
			break
		}
	}
	dropped := map[string]string{} // path by name: one hides others of its name in later directories
	for _, dir := range slices.Backward(systemdDirs) {
		files, _ := fs.Glob(m.Files, path.Join(dir, name+".d", "*.conf"))
		for _, f := range files {
			dropped[path.Base(f)] = f
		}
	}
	for _, name := range slices.Sorted(maps.Keys(dropped)) {
		settings(out, m.read(dropped[name]))
	}
	return out
}

// settings adds those of a text as systemd.syntax(7) has it. The last one counts.
func settings(to map[string]string, text string) {
	section := ""
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		key, value, set := strings.Cut(line, "=")
		switch {
		case strings.HasPrefix(line, "#"), strings.HasPrefix(line, ";"):
		case strings.HasPrefix(line, "[") && strings.HasSuffix(line, "]"):
			section = line[1:len(line)-1] + "."
		case set:
			to[section+strings.TrimSpace(key)] = strings.Trim(strings.TrimSpace(value), `"`)
		}
	}
}

func isYes(value string) bool {
	return slices.Contains([]string{"yes", "true", "on", "1", "y", "t"}, strings.ToLower(value))
}

func isNo(value string) bool {
	return slices.Contains([]string{"no", "false", "off", "0", "n", "f"}, strings.ToLower(value))
}

// PowerKey judges what the power button does: many BMCs cut the power by pressing it.
func (m Machine) PowerKey(n Node) []Finding {
	if _, err := fs.Stat(m.Files, "run/systemd/system"); err != nil || !n.Fenced {
		return nil // systemd doesn't run here, or nobody presses it
	}
	does := m.systemd("logind.conf")["Login.HandlePowerKey"]
	if does == "ignore" {
		return []Finding{passed("power button", "does nothing but cut the power")}
	}
	if does == "" {
		does = "poweroff"
	}
	return []Finding{fault(Warning, problem.PowerButton, "power button", "begins an orderly shutdown (HandlePowerKey is "+does+"), which can delay or block fencing by a BMC that presses the button",
		"write HandlePowerKey=ignore into /etc/systemd/logind.conf, restart systemd-logind, and try it from another member: solevip fence test "+n.Name+" --shoot")}
}

// unitRule is what a setting of the daemon's unit must not be.
type unitRule struct {
	key    string
	wrong  func(value string) bool
	what   string
	better string
}

// remedy is what to run, or what to write where the shipped unit has it.
func (r unitRule) remedy() string {
	if strings.Contains(r.better, "=") {
		return "write " + r.better + ", as packaging/solevip.service does"
	}
	return r.better
}

func is(wrong ...string) func(string) bool {
	return func(value string) bool { return slices.Contains(wrong, value) }
}

var unitRules = []unitRule{
	{"UnitFileState", is("disabled"), "the daemon isn't started at boot", "systemctl enable solevip"},
	{"Restart", is("no"), "the daemon isn't restarted after a crash", "Restart=always"},
	{"KillMode", is("control-group", "mixed"), "processes that a hook has started, such as a database, are killed with the daemon", "KillMode=process"},
	{"RuntimeDirectoryPreserve", is("no"), "after a crash the daemon does not know which VIPs it had up, and can't keep them", "RuntimeDirectoryPreserve=yes"},
	{"OOMScoreAdjust", func(v string) bool { return !strings.HasPrefix(v, "-") }, "the daemon may be killed when memory runs out", "OOMScoreAdjust=-900"},
	{"ExecMainStatus", is("214"), "this kernel lets systemd give no real-time priority, so the daemon is never started", "remove CPUSchedulingPolicy from the unit: the daemon sets its own priority where that is allowed"},
	{"CPUQuotaPerSecUSec", func(v string) bool { return v != "infinity" }, "a daemon that has used up its CPU quota is paused, and may renew its lease too late", "remove CPUQuota"},
	{"LimitNOFILE", func(v string) bool { n, err := strconv.Atoi(v); return err == nil && n < 1024 }, "the daemon may open too few files", "LimitNOFILE=4096"},
}

// brokenRules warns of each rule that a unit's settings break.
func brokenRules(unit map[string]string, rules []unitRule) (out []Finding) {
	for _, r := range rules {
		if value := unit[r.key]; value != "" && r.wrong(value) {
			out = append(out, fault(Warning, problem.UnitSetting, "service", r.what+" ("+r.key+" is "+value+")", r.remedy()))
		}
	}
	return out
}

// Unit judges the daemon's unit, as `systemctl show` prints it. A clean end may take as long as stop.
func Unit(show string, n Node, stop time.Duration) []Finding {
	const about = "service"
	unit := map[string]string{}
	settings(unit, show)
	if unit["LoadState"] != "loaded" {
		return []Finding{fault(Warning, problem.UnitSetting, about, "there is no unit solevip.service: the daemon isn't started at boot, or restarted after a crash", "install packaging/solevip.service, unless another supervisor starts the daemon")}
	}
	if unit["Id"] == ArbiterUnit {
		return arbiterUnit(unit, n)
	}
	out := brokenRules(unit, unitRules)
	rights := "CapabilityBoundingSet"
	if user := unit["User"]; user != "" && user != "root" {
		rights = "AmbientCapabilities"
	}
	for _, c := range []string{"cap_net_admin", "cap_net_raw"} {
		if has, set := unit[rights]; set && len(n.Virtual)+len(n.NodePorts) > 0 && !slices.Contains(strings.Fields(has), c) {
			out = append(out, fault(Problem, problem.UnitSetting, about, "the daemon may not change the network ("+rights+" lacks "+c+")", "add "+strings.ToUpper(c)+" to it"))
		}
	}
	extends := is("main", "exec", "all")(unit["NotifyAccess"]) // the daemon asks for the time that it needs
	if allows := span(unit["TimeoutStopUSec"]); allows > 0 && allows < stop && !extends {
		out = append(out, fault(Warning, problem.UnitSetting, about, "the daemon is killed before it has stopped and released its groups (TimeoutStopUSec is "+unit["TimeoutStopUSec"]+")",
			"write TimeoutStopSec="+strconv.Itoa(int(stop.Seconds()+1))))
	}
	if len(out) == 0 {
		out = append(out, passed(about, "solevip.service is set up correctly"))
	}
	return out
}

// span reads a time as systemd prints it: "1min 30s". It is 0 for infinity, and for what it doesn't know.
func span(text string) time.Duration {
	d, _ := time.ParseDuration(strings.NewReplacer("min", "m", " ", "").Replace(text))
	return d
}
