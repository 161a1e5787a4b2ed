package locate

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/local"
)

// PostgreSQL has a unit for each cluster.
var PostgreSQL = Kind{units: clusters, configured: cluster, unregistered: unregisteredCluster, usual: Place{Socket: "/run/postgresql", Port: 5432}}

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
	}
	if len(units) == 0 || q.NoSystemd && q.Keys.Data != "" {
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
	as, err := confine.RunnerOf(cmp.Or(configUser(unit), usualDataUser(dir)))
	setting := func(name string) (value string) {
		if err == nil {
			value, err = ask(as, "/usr/lib/postgresql/"+version+"/bin/postgres", "-C", name, "-D", dir)
		}
		return value
	}
	p = Place{Data: setting("data_directory"), Socket: match(`(/[^,"]*)`, setting("unix_socket_directories")), Port: number(setting("port"), 10)}
	if link := strings.Replace(dir, "/etc/", "/var/lib/", 1); sameFile(link, p.Data) {
		p.Data = link // earlier releases keep their files beside this name
	}
	return p, err
}

// unregisteredCluster finds the unit's or the only directory /var/lib/postgresql/VERSION/NAME, if
// /etc/postgresql doesn't know it. An empty one counts only if none has data, as on a new disk.
func unregisteredCluster(unit string) Place {
	etc, lib := root+"etc/postgresql/", root+"var/lib/postgresql/"
	dirs, _ := filepath.Glob(lib + cmp.Or(strings.TrimPrefix(DebianConfig(unit), etc), "[^.]*/[^.]*"))
	dirs = slices.DeleteFunc(dirs, func(dir string) bool {
		info, err := os.Stat(dir)
		return err != nil || !info.IsDir() || local.IsOldData(dir)
	})
	if dirs = prefer(dirs, hasCluster); len(dirs) != 1 || strings.HasPrefix(unit, "postgresql-") {
		return Place{}
	}
	name := strings.TrimPrefix(dirs[0], lib)
	configs, _ := filepath.Glob(etc + "*/*/postgresql.conf")
	if slices.ContainsFunc(configs, func(file string) bool { return strings.HasPrefix(etc+name, filepath.Dir(file)) }) {
		return Place{} // a configured cluster, or a copy of one such as main.old
	}
	return Place{Unit: "postgresql@" + strings.Replace(name, "/", "-", 1) + ".service", Data: dirs[0]}
}

func hasCluster(dir string) bool {
	_, err := os.Lstat(dir + "/PG_VERSION")
	return err == nil
}
