package autoupdate

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"testing/fstest"
)

// machine has the texts of files, and the output of programs by the start of their command line.
// TestAutomaticUpdates in test/systemd compares the results with the real programs.
type machine map[string]string

func (m machine) with(changes machine) machine {
	all := maps.Clone(m)
	maps.Copy(all, changes)
	return all
}

func (m machine) risks(kinds ...string) (string, error) {
	files := fstest.MapFS{}
	for name, text := range m {
		if path, isFile := strings.CutPrefix(name, "/"); isFile && text != missing {
			files[path] = &fstest.MapFile{Data: []byte(text)}
		}
	}
	output := func(program string, args ...string) (string, error) {
		key := program + " " + args[0]
		if program == "systemctl" {
			key = args[len(args)-1]
		}
		if m[key] == missing {
			return "", errors.New(program + " failed")
		}
		return m[key], nil
	}
	risks, err := Risks(files, output, kinds)
	var lines []string
	for _, r := range risks {
		lines = append(lines, r.Timer+": "+strings.Join(r.Effects, "; "))
	}
	return strings.ReplaceAll(strings.Join(lines, "\n"), "restart the database server by upgrading ", ""), err
}

const missing = "\x00"

func timer(name, active, enabled string) string {
	return "Id=" + name + "\nActiveState=" + active + "\nUnitFileState=" + enabled + "\n"
}

const periodic = `APT::Periodic::Unattended-Upgrade=1
Unattended-Upgrade::Allowed-Origins::=${distro_id}:${distro_codename}-security
`

var ubuntu = machine{
	"/usr/bin/unattended-upgrade": "",
	"apt-daily-upgrade.timer":     timer("apt-daily-upgrade.timer", "active", "enabled"),
	"apt-daily-upgrade.service":   "{ argv[]=/usr/lib/apt/apt.systemd.daily install ; }\n",
	"apt-config dump":             periodic,
	"dpkg-query --show": `install ok installed=mysql-server-8.0
install ok installed=mysql-server-core-8.0
deinstall ok config-files=mariadb-server
install ok installed=postgresql-16
`,
}

func TestUnattendedUpgrades(t *testing.T) {
	const restarts = "apt-daily-upgrade.timer: mysql-server-8.0"
	options := func(lines string) machine { return machine{"apt-config dump": periodic + lines} }
	for _, row := range []struct {
		name    string
		changes machine
		want    string
	}{
		{"as installed", nil, restarts},
		{"removed, with its settings left", machine{"/usr/bin/unattended-upgrade": missing}, ""},
		{"never switched on", machine{"apt-config dump": ""}, ""},
		{"the timer is disabled", machine{"apt-daily-upgrade.timer": timer("apt-daily-upgrade.timer", "inactive", "disabled")}, ""},
		{"the timer is stopped until the next boot", machine{"apt-daily-upgrade.timer": timer("apt-daily-upgrade.timer", "inactive", "enabled")}, restarts},
		{"the service is masked", machine{"apt-daily-upgrade.service": "\n"}, ""},
		{"the service takes the lock", machine{"apt-daily-upgrade.service": "{ argv[]=solevip node drain -- unattended-upgrade ; }"}, ""},
		{"blacklisted", options("unattended-upgrade::PACKAGE-BLACKLIST::=linux-|mysql-"), ""},
		{"a blacklist that is no regular expression", options("Unattended-Upgrade::Package-Blacklist::=("), restarts},
		{"on hold", machine{"dpkg-query --show": "hold ok installed=mysql-server-8.0\n"}, ""},
		{"reboots", options("Unattended-Upgrade::Automatic-Reboot=True"), restarts + "; reboot this machine"},
	} {
		t.Run(row.name, func(t *testing.T) {
			if got, err := ubuntu.with(row.changes).risks("mysql"); got != row.want || err != nil {
				t.Errorf("got %q, %v; want %q", got, err, row.want)
			}
		})
	}
	if got, _ := ubuntu.risks(); got != "" {
		t.Errorf("a node without a managed server: %s", got)
	}
	if _, err := ubuntu.with(machine{"apt-config dump": missing}).risks(); err == nil {
		t.Error("a failed program passes for a machine without updates")
	}
}

var redHat = machine{
	"dnf-automatic.timer":     timer("dnf-automatic.timer", "active", "enabled"),
	"dnf-automatic.service":   "{ argv[]=/usr/bin/dnf-automatic /etc/dnf/automatic.conf --timer ; }",
	"/etc/dnf/automatic.conf": "[commands]\napply_updates = yes\n",
	"rpm --query":             "postgresql16\npostgresql16-server\nMariaDB-server\nmariadb-server-utils\n",
}

func TestDnfAutomatic(t *testing.T) {
	const restarts = "dnf-automatic.timer: postgresql16-server"
	conf := func(text string) machine { return machine{"/etc/dnf/automatic.conf": text} }
	for _, row := range []struct {
		name    string
		changes machine
		want    string
	}{
		{"applies updates", nil, restarts},
		{"as saved by Windows", conf("\ufeff[commands]\r\napply_updates=True\r\n"), restarts},
		{"only downloads", conf("[commands]\napply_updates = no\n# apply_updates = yes\nreboot = when-needed"), ""},
		{"the timer that always installs", conf("").with(machine{
			"dnf-automatic-install.timer":   timer("dnf-automatic-install.timer", "active", "enabled"),
			"dnf-automatic-install.service": "{ argv[]=/usr/bin/dnf-automatic --timer --installupdates ; }",
		}), "dnf-automatic-install.timer: postgresql16-server"},
		{"dnf 5 has an alias", machine{
			"dnf-automatic.timer":    timer("dnf5-automatic.timer", "active", "enabled"),
			"dnf5-automatic.timer":   timer("dnf5-automatic.timer", "active", "enabled"),
			"dnf5-automatic.service": "{ argv[]=/usr/bin/dnf5 automatic --timer ; }",
		}, "dnf5-automatic.timer: postgresql16-server"},
		{"excluded for dnf", machine{"/etc/dnf/dnf.conf": "[main]\nexclude=kernel*, postgresql*\n"}, ""},
		{"another package is excluded", machine{"/etc/dnf/dnf.conf": "[main]\nexclude=postgresql16\n"}, restarts},
		{"excluded, but it reboots", conf("[commands]\napply_updates=1\nreboot=when-needed\n[base]\nexcludepkgs = postgresql*"),
			"dnf-automatic.timer: reboot this machine"},
	} {
		t.Run(row.name, func(t *testing.T) {
			if got, err := redHat.with(row.changes).risks("postgresql"); got != row.want || err != nil {
				t.Errorf("got %q, %v; want %q", got, err, row.want)
			}
		})
	}
	if got, _ := redHat.risks("mariadb"); got != "dnf-automatic.timer: MariaDB-server" {
		t.Errorf("MariaDB: %s", got)
	}
}

func FuzzSettings(f *testing.F) {
	f.Add(periodic)
	f.Add("[commands]\napply_updates=1\n[base]\nexclude=[a\n b")
	f.Fuzz(func(t *testing.T, text string) {
		for _, m := range []machine{ubuntu, redHat} {
			for name := range m {
				_, _ = m.with(machine{name: text}).risks("mysql", "postgresql")
			}
		}
	})
}
