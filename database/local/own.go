package local

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := filepath.Match(pattern, name)
		return matches
	})
}

// leadsToData returns the file to which a link leads, if new data will take that file's place.
func (e Exchange) leadsToData(link string) string {
	data, err1 := filepath.EvalSymlinks(e.Data)
	place, err2 := filepath.EvalSymlinks(filepath.Join(e.Data, link))
	name, err3 := filepath.Rel(data, place)
	if errors.Join(err1, err2, err3) != nil || !filepath.IsLocal(name) || matchesAny(e.Own, name) {
		return link
	}
	return name
}

// copyOwn copies the files that aren't part of the data, with their owners. A link stays a link, so
// a certificate is still renewed. Source may name another file to take the content from.
func (e Exchange) copyOwn(from, to *os.Root, source func(string) string) error {
	entries, err := fs.ReadDir(from.FS(), ".")
	if err != nil {
		return err
	}
	const next = ".solevip-own"
	for _, entry := range entries {
		name := entry.Name()
		if !matchesAny(e.Own, name) {
			continue
		}
		if err := errors.Join(to.RemoveAll(next), copyEntry(from, source(name), to, next)); err != nil {
			return err
		}
		if entry.IsDir() { // a rename replaces no folder
			err = to.RemoveAll(name)
		}
		if err := cmp.Or(err, to.Rename(next, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return syncIn(to, ".")
}

// SaveOwn copies the files that aren't part of the data into a new folder, where a rewind doesn't reach.
func (e Exchange) SaveOwn(folder string) error {
	beside := parentOf(folder)
	if err := beside.at(folder, func(root *os.Root, name string) error { return root.Mkdir(name, 0o700) }); err != nil {
		return err
	}
	return e.within(e.Data, func(data *os.Root) error {
		return beside.within(folder, func(to *os.Root) error {
			return errors.Join(e.copyOwn(data, to, e.leadsToData), beside.sync(beside.Data))
		})
	})
}

// RestoreOwn copies them back, in the place of the files that have their names now.
func (e Exchange) RestoreOwn(folder string) error {
	return e.within(e.Data, func(data *os.Root) error {
		return parentOf(folder).within(folder, func(from *os.Root) error {
			return errors.Join(e.copyOwn(from, data, func(name string) string { return name }), e.returnLogs(folder, data))
		})
	})
}

// OwnLinks are the paths of those files that are links.
func (e Exchange) OwnLinks() (paths []string) {
	entries, _ := e.list(e.Data)
	for _, entry := range entries {
		if entry.Type() == fs.ModeSymlink && matchesAny(e.Own, entry.Name()) {
			paths = append(paths, filepath.Join(e.Data, entry.Name()))
		}
	}
	return paths
}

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
