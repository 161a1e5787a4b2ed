// Package autoupdate finds the automatic updates of a machine that may restart a database server or
// reboot outside "solevip node drain". It reads the settings of unattended-upgrades, needrestart and
// dnf-automatic, and changes nothing. It assumes that any repository may bring an update.
package autoupdate

import (
	"cmp"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Risk is what one timer may do without the drain lock.
type Risk struct {
	Program, Timer string
	Effects        []string // such as "reboot this machine"
}

type host struct {
	files   fs.FS
	output  func(program string, args ...string) string
	servers []string
}

// Risks lists the timers that may restart a server of one of the kinds, or reboot. The function run
// returns a program's output. After an error of that function the list may be incomplete.
func Risks(root fs.FS, run func(string, ...string) (string, error), kinds []string) (all []Risk, err error) {
	h := host{root, func(program string, args ...string) string {
		out, failure := run(program, args...)
		err = cmp.Or(err, failure)
		return out
	}, kinds}
	all = []Risk{{"unattended-upgrades", "apt-daily-upgrade.timer", h.unattendedUpgrades()}}
	for _, name := range []string{"dnf5-automatic", "dnf-automatic", "dnf-automatic-install"} {
		all = append(all, Risk{"dnf-automatic", name + ".timer", h.dnfAutomatic(name)})
	}
	return slices.DeleteFunc(all, func(r Risk) bool { return len(r.Effects) == 0 }), err
}

// scheduled returns the command that a timer starts, now or after the next boot. It returns "" for
// an alias, for a masked service, and for a command that runs under the drain lock.
func (h host) scheduled(name string) string {
	timer := strings.Fields(h.output("systemctl", "show", "--property=Id,ActiveState,UnitFileState", name+".timer"))
	runs := slices.Contains(timer, "ActiveState=active") || slices.Contains(timer, "UnitFileState=enabled")
	if !runs || !slices.Contains(timer, "Id="+name+".timer") {
		return ""
	}
	if command := h.output("systemctl", "show", "--property=ExecStart", "--value", name+".service"); !strings.Contains(command, " node drain ") {
		return strings.TrimSpace(command)
	}
	return ""
}

// serverPackage matches the packages whose scripts restart a server, as the distributions and the
// vendors name them. Its first group is set for PostgreSQL.
var serverPackage = regexp.MustCompile(`(?i)^(?:(?:percona-)?(postgresql)(?:-\d+|\d*-server)|` +
	`(?:mariadb|mysql|percona-server)[\d.]*(?:-community|-commercial)?-server(?:-[\d.]+)?)$`)

// effects describes the upgrades of those packages that contain a managed server, and a reboot.
func (h host) effects(packages []string, excluded func(pkg string) bool, reboots bool) (all []string) {
	for _, pkg := range packages {
		m := serverPackage.FindStringSubmatch(pkg)
		managed := func(kind string) bool { return (kind == "postgresql") == (m[1] != "") }
		if m != nil && slices.ContainsFunc(h.servers, managed) && !excluded(pkg) {
			all = append(all, "restart the database server by upgrading "+pkg)
		}
	}
	if reboots {
		all = append(all, "reboot this machine")
	}
	return all
}

// settings has the values of options, by names in lower case. The name of apt's lists ends in "::".
type settings map[string][]string

func parse(text string) settings {
	s := settings{}
	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		name, value, _ := strings.Cut(line, "=")
		name = strings.ToLower(strings.TrimSpace(name))
		s[name] = append(s[name], strings.Trim(value, " \t\r\n\"'"))
	}
	return s
}

// is reports whether an option's last value is one of some words.
func (s settings) is(name string, words ...string) bool {
	return len(s[name]) > 0 && slices.Contains(words, strings.ToLower(s[name][len(s[name])-1]))
}

var yes = []string{"1", "yes", "true", "on", "with", "enable"}

// needrestartQuery prints "yes" if needrestart, whose configuration is Perl, would restart a unit
// unasked. Its arguments are the unit, and apt's hooks: Ubuntu's "-m u" changes the default.
const needrestartQuery = `my ($unit, $hooks) = @ARGV; do "/etc/needrestart/needrestart.conf";
	my @spared = (@{$nrconf{blacklist_rc}}, grep { !$nrconf{override_rc}{$_} } keys %{$nrconf{override_rc}});
	print "yes" if ($nrconf{restart} // ($hooks =~ /-m u/ && "a")) eq "a" && !grep { $unit =~ /$_/ } @spared`

// unattendedUpgrades follows apt.systemd.daily, and then unattended-upgrade(8).
func (h host) unattendedUpgrades() []string {
	if _, err := fs.Stat(h.files, "usr/bin/unattended-upgrade"); err != nil || h.scheduled("apt-daily-upgrade") == "" {
		return nil
	}
	const interval = "apt::periodic::unattended-upgrade"
	s := parse(h.output("apt-config", "dump", "--no-empty", "--format", "%f=%v%n"))
	if s[interval] == nil || s.is(interval, "0") || s.is("apt::periodic::enable", "0") {
		return nil
	}
	unheld := parse(h.output("dpkg-query", "--show", "--showformat=${Status}=${Package}\n"))["install ok installed"]
	all := h.effects(unheld, func(pkg string) bool {
		return slices.ContainsFunc(s["unattended-upgrade::package-blacklist::"], func(pattern string) bool {
			matched, _ := regexp.MatchString("^(?:"+pattern+")", pkg)
			return matched
		})
	}, s.is("unattended-upgrade::automatic-reboot", yes...))
	hooks := strings.Join(s["dpkg::post-invoke::"], "\n")
	restarts := func(kind string) bool {
		return h.output("perl", "-e", needrestartQuery, kind+".service", hooks) == "yes"
	}
	if _, err := fs.Stat(h.files, "usr/sbin/needrestart"); err == nil && slices.ContainsFunc(h.servers, restarts) {
		all = append(all, "restart the database server through needrestart")
	}
	return all
}

// dnfAutomatic follows dnf-automatic(8) for one of its timers. Later files override earlier ones.
func (h host) dnfAutomatic(name string) []string {
	command, text := h.scheduled(name), ""
	for _, file := range []string{"dnf.conf", "dnf5-plugins/automatic.conf", "automatic.conf"} {
		content, _ := fs.ReadFile(h.files, "etc/dnf/"+file)
		text += string(content) + "\n"
	}
	s := parse(text)
	if command == "" || !s.is("apply_updates", yes...) && !strings.Contains(command, " --installupdates") {
		return nil
	}
	excludes := strings.Fields(strings.ReplaceAll(strings.Join(append(s["exclude"], s["excludepkgs"]...), " "), ",", " "))
	installed := strings.Fields(h.output("rpm", "--query", "--all", "--nodigest", "--nosignature", "--queryformat=%{NAME}\n"))
	return h.effects(installed, func(pkg string) bool {
		return slices.ContainsFunc(excludes, func(glob string) bool {
			matched, _ := path.Match(glob, pkg)
			return matched
		})
	}, s.is("reboot", "when-changed", "when-needed"))
}
