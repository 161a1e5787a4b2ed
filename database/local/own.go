package local

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// isOwnFile reports whether a name matches [Exchange.Own].
func (e Exchange) isOwnFile(name string) bool { return matchesAny(e.Own, name) }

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
	if errors.Join(err1, err2, err3) != nil || !filepath.IsLocal(name) || e.isOwnFile(name) {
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
		if !e.isOwnFile(name) {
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
		if entry.Type() == fs.ModeSymlink && e.isOwnFile(entry.Name()) {
			paths = append(paths, filepath.Join(e.Data, entry.Name()))
		}
	}
	return paths
}
