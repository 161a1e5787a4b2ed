package drift

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// versionName names the setting with a server's major version. Older releases send none.
const versionName = "the server's major version"

// Version is the setting for a major version such as 17 or 8.4. It is never copied.
func Version(major string) database.Setting {
	return database.Setting{Name: versionName, Value: major, Local: true}
}

// Version returns the server's major version, or "".
func (s Server) Version() string {
	all, _ := s.byName()
	return all[versionName].Value
}

// CheckCopy refuses a base backup that a server of a major version can't start with. None can read newer
// data, and only some upgrade older data. A version that is unknown passes.
func CheckCopy(primary, own string, upgradesData bool) error {
	if primary == "" || own == "" || primary == own || upgradesData && Older(primary, own) {
		return nil
	}
	return fmt.Errorf("this server is version %s, so it can't use the data of the primary, which is version %s",
		own, primary)
}

// Older reports whether two major versions are known, and the first is the earlier one.
func Older(a, b string) bool {
	parse := func(version string) (first, second int) {
		one, two, _ := strings.Cut(version, ".")
		first, _ = strconv.Atoi(one)
		second, _ = strconv.Atoi(two)
		return first, second
	}
	a1, a2 := parse(a)
	b1, b2 := parse(b)
	return a != "" && cmp.Or(a1-b1, a2-b2) < 0
}

// collationPrefix begins the name of a setting with the version of a database's collation.
const collationPrefix = "the collation version of database "

// CollationVersion is the setting for the version that a server's machine has of a database's own
// collation. It is never copied.
func CollationVersion(name, version string) database.Setting {
	return database.Setting{Name: collationPrefix + name, Value: version, Local: true}
}

// compareCollations reports the first database that two servers sort by different versions.
func compareCollations(here, peer Server) []dbstate.Problem {
	theirs, _ := peer.byName()
	for _, own := range here.Settings {
		other := theirs[strings.ToLower(own.Name)]
		if strings.HasPrefix(own.Name, collationPrefix) && other.Name == own.Name && other.Value != own.Value {
			return []dbstate.Problem{{
				Code: problem.VersionsDiffer, Warns: true,
				Text: printable.Line(fmt.Sprintf("%s is %s on %s, and %s on %s, so an index may miss rows on a replica",
					own.Name, own.Value, here.Node, other.Value, peer.Node)),
				Remedy: "install the same C library and ICU on all members, " +
					"and REINDEX if that changes the primary's version",
			}}
		}
	}
	return nil
}
