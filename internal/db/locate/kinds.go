package locate

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/proc"
)

// Kind says how a kind of server is installed and configured.
type Kind struct {
	units      func(Query) []string // at least one
	configured func(unit, properties string) (Place, error)
	usual      Place // the last resort, for a server that is down and was never recorded
}

// The kinds of server.
var (
	MariaDB    = Kind{func(Query) []string { return []string{"mariadb.service"} }, optionFiles("--mysqld"), MySQL.usual}
	MySQL      = Kind{mysqlUnits, optionFiles("server", "mysqld"), Place{"", "/var/lib/mysql", "/run/mysqld/mysqld.sock", 3306}}
	PostgreSQL = Kind{clusters, cluster, Place{Socket: "/run/postgresql", Port: 5432}}
)

var root = "/" // of the packages' files; tests change it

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
func Options(args, commandLine []string) (_ map[string]string, err error) {
	text, out := "", map[string]string{}
	if path, missing := exec.LookPath("my_print_defaults"); missing == nil {
		text, err = ask(path, args...)
	}
	for _, line := range append(strings.Split(text, "\n"), commandLine...) {
		name, value, _ := strings.Cut(strings.TrimPrefix(line, "--"), "=")
		out[strings.ReplaceAll(name, "-", "_")] = value
	}
	return out, err
}

func optionFiles(sections ...string) func(_, _ string) (Place, error) {
	return func(_, properties string) (Place, error) {
		files, place := Arguments(properties)
		set, err := Options(append(files, sections...), place)
		return Place{"", set["datadir"], match(`^(/.*)`, set["socket"]), number(set["port"], 10)}, err
	}
}

// clusters lists the units of PostgreSQL's clusters, or the one that has the configured data. A
// copy of a data directory has no unit.
func clusters(q Query) (units []string) {
	for pattern, prefix := range map[string]string{
		"etc/postgresql/*/*/postgresql.conf": "postgresql@", "var/lib/pgsql/*/data/PG_VERSION": "postgresql-",
		"var/lib/pgsql/data/PG_VERSION": "postgresql", "etc/systemd/system/postgresql*.service.d/solevip.conf": "postgresql",
	} {
		paths, _ := filepath.Glob(root + pattern)
		for _, path := range paths {
			parts := regexp.MustCompile(strings.ReplaceAll(pattern, "*", "(.*)")).FindStringSubmatch(path)[1:]
			units = append(units, prefix+strings.Join(parts, "-")+".service")
		}
	}
	hasData := func(unit string) bool { p, _ := cluster(unit, ""); return sameFile(p.Data, q.Keys.Data) }
	if i := slices.IndexFunc(units, func(u string) bool { return q.Keys.Data != "" && hasData(u) }); i >= 0 {
		return units[i : i+1]
	} else if len(units) == 0 || q.NoSystemd && q.Keys.Data != "" {
		return []string{"postgresql.service"}
	}
	return slices.Compact(slices.Sorted(slices.Values(units)))
}

// DebianConfig returns the configuration directory of a unit such as postgresql@15-main, or "".
func DebianConfig(unit string) string {
	if instance := match(`^postgresql@(.*?)(\.service)?$`, unit); instance != "" {
		return root + "etc/postgresql/" + strings.Replace(instance, "-", "/", 1)
	}
	return ""
}

// cluster reads the configuration of a PostgreSQL unit. Outside of Debian, the unit names the data.
func cluster(unit, properties string) (p Place, err error) {
	version, dir := match(`^postgresql[@-](\d+)`, unit), DebianConfig(unit)
	if dir == "" {
		return Place{Data: cmp.Or(match(` -D ?(/\S+)`, properties), match(`\bPGDATA=(/\S*[^/\s])`, properties), filepath.Join("/var/lib/pgsql", version, "data"))}, nil
	}
	setting := func(name string) (value string) {
		if err == nil {
			value, err = ask("/usr/lib/postgresql/"+version+"/bin/postgres", "-C", name, "-D", dir)
		}
		return value
	}
	p = Place{"", setting("data_directory"), match(`(/[^,"]*)`, setting("unix_socket_directories")), number(setting("port"), 10)}
	if link := strings.Replace(dir, "/etc/", "/var/lib/", 1); sameFile(link, p.Data) {
		p.Data = link // earlier releases keep their files beside this name
	}
	return p, err
}

func ask(path string, args ...string) (string, error) {
	var out strings.Builder
	r, err := proc.Run(context.Background(), proc.Command{Path: path, Args: args, Env: proc.Env(), Stdout: &out, Timeout: 5 * time.Second})
	if err == nil && r.Code != 0 {
		err = fmt.Errorf("%s can't read the server's configuration: %s", filepath.Base(path), match(`^(?:.*(?:LOG|FATAL): +)?(.*)`, string(r.Output)))
	}
	return strings.TrimSpace(out.String()), err
}

// match returns the first group of a pattern in a text, or "".
func match(pattern, text string) string {
	return append(regexp.MustCompile(pattern).FindStringSubmatch(text), "", "")[1]
}
