package locate

import (
	"cmp"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/internal/confine"
)

// The server's user decides where its process works, and often writes its configuration. So that
// configuration is read with its rights, and only a directory of its own counts as its data.

// unitUser returns the number of the unit's User=. Without one it returns this process's user.
func unitUser(properties string) int {
	name := match(`(?m)^User=(.+)`, properties)
	if known, err := user.Lookup(name); err == nil {
		name = known.Uid
	}
	if uid, err := strconv.Atoi(name); err == nil && os.Geteuid() == 0 {
		return uid
	}
	return os.Geteuid()
}

// configUser returns the user who may change the configuration of a PostgreSQL unit on Debian, or
// else this process's user.
func configUser(unit string) int {
	if dir := DebianConfig(unit); dir != "" && os.Geteuid() == 0 {
		return confine.Controller(filepath.Join(dir, "postgresql.conf"))
	}
	return os.Geteuid()
}

// usualDataUser is for a configuration of root's. PostgreSQL also reads a file among its data, so this
// returns the user who has Debian's usual place for those.
func usualDataUser(config string) int {
	return confine.Controller(strings.Replace(config, "/etc/", "/var/lib/", 1))
}

// expectUser records as whom the server runs, for a data directory that has another owner.
func expectUser(f Found, properties string) {
	runs, _ := confine.UserOfProcess(f.PID)
	confine.To(f.Data).Expect(cmp.Or(unitUser(properties), runs))
}

// isShared reports whether a directory's group may write to it.
func isShared(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && info.Mode()&0o020 != 0
}

// checkOwner fails if a data directory isn't that of the user who could have named it.
func checkOwner(f Found, properties string) error {
	if _, err := os.Stat(f.Data); err != nil || os.Geteuid() != 0 {
		return nil
	}
	runs, _ := confine.UserOfProcess(f.PID)
	want := cmp.Or(runs, unitUser(properties), configUser(f.Unit))
	if want == 0 {
		return nil
	}
	if owner, err := confine.OwnerNow(f.Data); err != nil || owner == want {
		return err
	}
	return fmt.Errorf("the data directory %s of %s doesn't belong to the server's user (uid %d): give it to that user",
		f.Data, f.Unit, want)
}
