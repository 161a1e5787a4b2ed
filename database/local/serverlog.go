package local

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// savedLog begins the name of a log in the folder of [Exchange.SaveOwn].
const savedLog = ".solevip-log-"

// Relative returns a path from the server's settings as seen from the data directory.
func (e Exchange) Relative(path string) string { return filepath.Clean(e.rel(path)) }

// SaveLogs moves [Exchange.Logs] into the folder of [Exchange.SaveOwn], until [Exchange.RestoreOwn].
func (e Exchange) SaveLogs(folder string) error {
	return parentOf(folder).within(folder, func(to *os.Root) error {
		entries, err := e.list(e.Data)
		for _, entry := range entries {
			if name := entry.Name(); matchesAny(e.Logs, name) {
				err = errors.Join(err, e.moveAcrossDisks(filepath.Join(e.Data, name), to, savedLog+name))
			}
		}
		return err
	})
}

// returnLogs replaces the logs that came from the primary. One that can't go back, as to a mount
// point, is kept beside the data.
func (e Exchange) returnLogs(folder string, data *os.Root) (err error) {
	beside := parentOf(folder)
	for _, path := range withPrefix(folder, savedLog) {
		name := strings.TrimPrefix(filepath.Base(path), savedLog)
		if data.RemoveAll(name) != nil || beside.moveTo(path, data, name) != nil && beside.copyWhole(path, data, name) != nil {
			err = errors.Join(err, beside.rename(path, KeptPath(e.Data, time.Now().UTC().Format("20060102-150405-")+name)))
		}
	}
	return err
}
