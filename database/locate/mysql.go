package locate

import (
	"cmp"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/internal/host/proc"
)

// MariaDB and MySQL differ in their units, and in the sections of the option files that they read.
var (
	MariaDB    = Kind{units: mariadbUnits, configured: optionFiles("--mysqld"), usual: usualMySQL, allowsProxy: true}
	MySQL      = Kind{units: mysqlUnits, configured: optionFiles("server", "mysqld"), usual: usualMySQL, allowsProxy: true}
	usualMySQL = Place{Data: "/var/lib/mysql", Socket: "/run/mysqld/mysqld.sock", Port: 3306}
)

func mariadbUnits(Query) []string { return []string{"mariadb.service"} }

func mysqlUnits(Query) []string {
	found, _ := filepath.Glob(root + "usr/lib/systemd/system/mysql*.service")
	return []string{cmp.Or(match(`/(mysqld?\.service)`, strings.Join(found, " ")), "mysql.service")}
}

// Arguments returns the arguments of MariaDB or MySQL in a text that choose its option files, and
// those that choose its place.
func Arguments(text string) (files, place []string) {
	const value = `=[^\s"'$;]+`
	return regexp.MustCompile(`--defaults-[a-z-]+`+value).FindAllString(text, -1), regexp.MustCompile(`--(datadir|socket|port)`+value).FindAllString(text, -1)
}

// Options returns the options that my_print_defaults prints for the arguments, if it is installed.
// Those of commandLine override them.
func Options(as proc.User, args, commandLine []string) (_ map[string]string, err error) {
	text, out := "", map[string]string{}
	if path, missing := exec.LookPath("my_print_defaults"); missing == nil {
		text, err = ask(as, path, args...)
	}
	for _, line := range append(strings.Split(text, "\n"), commandLine...) {
		name, value, _ := strings.Cut(strings.TrimPrefix(line, "--"), "=")
		out[strings.TrimPrefix(strings.ReplaceAll(name, "-", "_"), "loose_")] = value
	}
	return out, err
}

func optionFiles(sections ...string) func(_, _ string) (Place, error) {
	return func(_, properties string) (Place, error) {
		files, place := Arguments(properties)
		as, err := confine.RunnerOf(unitUser(properties))
		if err != nil {
			return Place{}, err
		}
		set, err := Options(as, append(files, sections...), place)
		return Place{Data: set["datadir"], Socket: match(`^(/.*)`, set["socket"]), Port: number(set["port"], 10)}, err
	}
}

// ProgramSeries returns the major version of the MariaDB or MySQL program that a unit starts, or "".
func ProgramSeries(unit string) string {
	properties, _ := showUnit(Query{Keys: Place{Unit: unit}, Within: askWithin})
	program := match(`\bpath=(/\S+/(mysqld|mariadbd)) `, properties) // a wrapper might start the server
	as, err := confine.RunnerOf(unitUser(properties))
	if err != nil || program == "" {
		return ""
	}
	text, _ := ask(as, program, "--no-defaults", "--version")
	return match(`\bVer (\d+\.\d+)`, text)
}
