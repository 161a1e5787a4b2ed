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

// copyOwn copies the files that aren't part of the data, with their owners, from a folder to one of
// another directory. A link stays a link, so a certificate is still renewed. Source may name
// another file to take the content from.
func (e Exchange) copyOwn(from string, into Exchange, to string, source func(string) string) error {
	entries, err := e.list(from)
	if err != nil {
		return err
	}
	next := filepath.Join(to, ".solevip-own")
	for _, entry := range entries {
		if !matchesAny(e.Own, entry.Name()) {
			continue
		}
		original, path := filepath.Join(from, source(entry.Name())), filepath.Join(to, entry.Name())
		if err := errors.Join(into.removeAll(next), e.tree().Copy(original, into.tree(), next)); err != nil {
			return err
		}
		if entry.IsDir() { // a rename replaces no folder
			err = into.removeAll(path)
		}
		if err := cmp.Or(err, into.rename(next, path)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return into.sync(to)
}

// Keep copies a file that isn't part of the data, such as a key, to its place among the new data. A
// relative path begins in the data directory. A file that lies elsewhere needs no copy.
func (e Exchange) Keep(path string) error {
	name := e.Relative(path)
	if data, err := filepath.EvalSymlinks(e.Data); err == nil && !filepath.IsLocal(name) {
		name = e.other(data).Relative(path)
	}
	if !filepath.IsLocal(name) || name == "." || !exists(filepath.Join(e.Data, name)) {
		return nil
	}
	for dir := filepath.Dir(name); dir != "."; dir = filepath.Dir(dir) {
		if _, err := os.Readlink(filepath.Join(e.Data, dir)); err == nil { // the link is all that needs a copy
			name = dir
		}
	}
	to := filepath.Join(e.Fresh(), name)
	return cmp.Or(e.mkdir(filepath.Dir(to)), e.removeAll(to), e.tree().Copy(filepath.Join(e.Data, name), e.tree(), to))
}

// SaveOwn copies the files that aren't part of the data into a new folder, where a rewind doesn't reach.
func (e Exchange) SaveOwn(folder string) error {
	beside := e.parentOf(folder)
	if err := beside.tree().Mkdir(folder); err != nil {
		return err
	}
	return errors.Join(e.copyOwn(e.Data, beside, folder, e.leadsToData), beside.sync(beside.Data))
}

// RestoreOwn copies them back, in the place of the files that have their names now.
func (e Exchange) RestoreOwn(folder string) error {
	beside := e.parentOf(folder)
	beside.Own = e.Own
	return errors.Join(beside.copyOwn(folder, e, e.Data, func(name string) string { return name }),
		e.returnLogs(folder))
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
	entries, err := e.list(e.Data)
	for _, entry := range entries {
		if name := entry.Name(); matchesAny(e.Logs, name) {
			to := filepath.Join(folder, savedLog+name)
			err = errors.Join(err, e.moveAcrossDisks(filepath.Join(e.Data, name), e.parentOf(folder), to))
		}
	}
	return err
}

// returnLogs replaces the logs that came from the primary. One that can't go back, as to a mount
// point, is kept beside the data.
func (e Exchange) returnLogs(folder string) error {
	beside := e.parentOf(folder)
	entries, err := beside.list(folder)
	for _, entry := range entries {
		name, saved := strings.CutPrefix(entry.Name(), savedLog)
		if !saved {
			continue
		}
		path, to := filepath.Join(folder, entry.Name()), filepath.Join(e.Data, name)
		if e.removeAll(to) != nil || beside.moveTo(path, e, to) != nil && beside.copyWhole(path, e, to) != nil {
			err = errors.Join(err, beside.rename(path, KeptPath(e.Data, time.Now().UTC().Format("20060102-150405-")+name)))
		}
	}
	return err
}
