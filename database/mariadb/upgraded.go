package mariadb

import (
	"cmp"
	"os"
	"path/filepath"

	"github.com/solevip/solevip/database/local"
)

// upgradeNotes are the names of the file with the version that mariadb-upgrade has brought the data
// to. mariadb-backup leaves it out. Without it, Debian's unit rebuilds the system tables of a new copy
// in the background, and a crash meanwhile costs another copy.
var upgradeNotes = []string{"mysql_upgrade_info", "mariadb_upgrade_info"}

func readUpgradeNotes(data string) map[string]string {
	notes := map[string]string{}
	for _, name := range upgradeNotes {
		if text, err := local.ReadNote(filepath.Join(data, name)); err == nil && len(text) < 100 {
			notes[name] = string(text)
		}
	}
	return notes
}

func writeUpgradeNotes(dir *os.Root, notes map[string]string) (err error) {
	for _, name := range upgradeNotes {
		if text := notes[name]; text != "" {
			err = cmp.Or(err, dir.RemoveAll(name), dir.WriteFile(name, []byte(text), 0o644))
		}
	}
	return err
}
