package mysql

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// persistedFile is where SET PERSIST stores settings, in the data directory.
const persistedFile = "mysqld-auto.cnf"

// essentialSettings make a server start read-only, with GTIDs, and without replicating. They are in
// version 1 of the file's format, which every supported release reads.
const essentialSettings = `{"Version": 1, "mysql_server": {
	"read_only": ` + persistedOn + `,
	"super_read_only": ` + persistedOn + `,
	"mysql_server_static_options": {
		"enforce_gtid_consistency": ` + persistedOn + `,
		"gtid_mode": ` + persistedOn + `,
		"skip_replica_start": ` + persistedOn + `
	}
}}`

const persistedOn = `{"Value": "ON", "Metadata": {"Timestamp": 1700000000000000, "User": "solevip", "Host": "localhost"}}`

// prepareFirstStart marks a copy as not yet started. A copy normally inherits the persisted settings
// of the data that it replaces. A new disk has none, so the server would start writable.
func (s *Server) prepareFirstStart(fresh *os.Root) error {
	if _, err := os.Lstat(filepath.Join(s.o.Data, persistedFile)); errors.Is(err, fs.ErrNotExist) {
		if err := fresh.WriteFile(persistedFile, []byte(essentialSettings), 0o640); err != nil {
			return err
		}
	}
	return fresh.WriteFile(freshMark, nil, 0o600)
}
