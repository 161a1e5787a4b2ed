package local

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/host/durable"
	"github.com/solevip/solevip/internal/problem"
)

// All that a rewind, a cut or a new copy removes is kept beside the data, as DATA-extra-NAME.
// solevip never deletes it. Old data that can't leave their disk stay in the data directory.
const (
	besideInfix = "-extra-"
	logsSuffix  = "-binlogs"
	keptShown   = 4 // paths in a problem
)

// NotArchived ends the name of kept log files that a former writer could not archive.
const NotArchived = "-not-archived"

// KeptPath is the place beside the data for something that is removed from them.
func KeptPath(data, name string) string { return filepath.Clean(data) + besideInfix + name }

// Kept reports all that was kept of earlier data, as one problem or none. It only lists a few
// directories, so each look may call it.
func (e Exchange) Kept() []dbstate.Problem {
	paths := e.keptPaths()
	if len(paths) == 0 {
		return nil
	}
	var names []string
	for _, path := range paths[max(0, len(paths)-keptShown):] {
		names = append(names, path+" ("+describeKept(path)+")")
	}
	if len(paths) > keptShown {
		names = append(names, fmt.Sprintf("and %d more", len(paths)-keptShown))
	}
	return []dbstate.Problem{{
		Code:   problem.WritesKept,
		Text:   "this replica had data that the current primary may not have; solevip has saved it: " + strings.Join(names, ", "),
		Remedy: "check whether any of it is needed, apply that on the primary, then delete the saved files",
		Kept:   true,
	}}
}

// oldData matches the names that [Exchange.KeepOld] gives.
var oldData = regexp.MustCompile(`-extra-\d{8}-\d{6}b*(-auto)?$`)

// IsOldData reports whether a directory has the name of old data that a new copy replaced.
func IsOldData(path string) bool { return oldData.MatchString(path) }

func describeKept(path string) string {
	switch {
	case strings.HasSuffix(path, automaticSuffix):
		return "old data directory that an automatic rebuild replaced; no further one begins while it is kept"
	case IsOldData(path):
		return "old data directory that a rebuild replaced"
	case strings.HasSuffix(path, logsSuffix):
		return "binary logs of the old data"
	case filepath.Ext(path) == ".binlog":
		return "removed transactions, as a binary log"
	case strings.HasSuffix(path, NotArchived):
		return "WAL files that were never archived; the primary has their commits"
	}
	return "errant transactions"
}

// keptPaths lists what was kept, oldest first.
func (e Exchange) keptPaths() (paths []string) {
	places := append(e.besides(), e.SpaceDirs()...)
	if e.Index != "" {
		places = append(places, e.Index)
	}
	for _, place := range places {
		paths = append(paths, withPrefix(filepath.Dir(place), filepath.Base(place)+besideInfix)...)
	}
	paths = append(paths, e.keptWithin()...)
	changed := map[string]time.Time{}
	for _, path := range paths {
		if info, err := os.Lstat(path); err == nil {
			changed[path] = info.ModTime()
		}
	}
	slices.SortStableFunc(paths, func(a, b string) int { return changed[a].Compare(changed[b]) })
	return paths
}

func (e Exchange) insidePrefix() string { return cmp.Or(e.Hidden, ".") + "solevip" + besideInfix }

func (e Exchange) keptInside() []string { return withPrefix(e.Data, e.insidePrefix()) }

// keptWithin lists the old data inside any directory of the server.
func (e Exchange) keptWithin() []string {
	paths := e.keptInside()
	if there, linked := e.behindLink(); linked {
		paths = append(paths, there.keptInside()...)
	}
	for _, dir := range e.SpaceDirs() {
		paths = append(paths, e.other(dir).keptInside()...)
	}
	return paths
}

func (e Exchange) nameOf(inside string) string {
	return strings.TrimPrefix(filepath.Base(inside), e.insidePrefix())
}

// besides are the data directory and, if that is a link, its target.
func (e Exchange) besides() []string {
	data := filepath.Clean(e.Data)
	if _, err := os.Readlink(data); err != nil {
		return []string{data}
	}
	if target, err := filepath.EvalSymlinks(data); err == nil {
		return []string{data, target}
	}
	return []string{data}
}

func withPrefix(dir, prefix string) (paths []string) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), prefix) {
			paths = append(paths, filepath.Join(dir, entry.Name()))
		}
	}
	return paths
}

// order is a file with the name under which the old data are to be kept.
func (e Exchange) order() string { return filepath.Join(e.Data, ".solevip-keep") }

// KeepOld makes [Exchange.Forget] keep the old data instead of deleting them, also in a later
// process. It is called before [Exchange.Do].
func (e Exchange) KeepOld() error {
	name := time.Now().UTC().Format("20060102-150405")
	for slices.ContainsFunc(e.keptPaths(), func(path string) bool { return strings.HasSuffix(path, name) }) {
		name += "b"
	}
	if e.Automatic != "" {
		name += automaticSuffix
	}
	return e.tree().WriteFile(e.order(), []byte(name))
}

// KeepLogs keeps the binary logs outside the data directory, which the server deletes when it has
// new data. Where the old data are damaged, only they have its commits. They get a second name in a
// folder beside their index, which takes no time. It is called after [Exchange.KeepOld], while the
// server is down, and returns that folder.
func (e Exchange) KeepLogs(logs []string) (folder string, err error) {
	logs = slices.DeleteFunc(slices.Clone(logs), func(path string) bool {
		_, err := os.Stat(path)
		return err != nil || !e.outside(path)
	})
	name, err := e.tree().ReadFile(e.order())
	if err != nil || len(logs) == 0 {
		return "", err
	}
	folder = KeptPath(e.Index, filepath.Base(string(name))+logsSuffix)
	// The server's user writes the index, and so decides which files these are.
	return folder, e.user().Do(func() error {
		if err := os.Mkdir(folder, 0o700); err != nil {
			return err
		}
		for _, path := range logs {
			if err := e.linkOrCopy(path, filepath.Join(folder, filepath.Base(path))); err != nil {
				return errors.Join(err, os.RemoveAll(folder))
			}
		}
		return errors.Join(durable.SyncDir(folder), durable.SyncDir(filepath.Dir(folder)))
	})
}

// linkOrCopy copies a file only if it is on another disk.
func (e Exchange) linkOrCopy(path, to string) error {
	return e.user().Do(func() error {
		if os.Link(path, to) == nil {
			return nil
		}
		in, err := e.user().Open(path)
		if err != nil {
			return err
		}
		defer in.Close()
		info, err := in.Stat()
		if err != nil {
			return err
		}
		out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, info.Mode().Perm())
		if err != nil {
			return err
		}
		_, err = io.Copy(out, in)
		return errors.Join(err, out.Sync(), out.Close())
	})
}

// RestoreLogs takes [Exchange.KeepLogs] back after [Exchange.Undo]. With the new data the server has
// written other logs, and may have deleted the old ones.
func (e Exchange) RestoreLogs(folder string, old, others []string) error {
	if folder == "" {
		return nil
	}
	return e.user().Do(func() (err error) {
		for _, path := range others {
			if e.outside(path) && !slices.Contains(old, path) {
				err = errors.Join(err, os.RemoveAll(path))
			}
		}
		var index strings.Builder
		for _, path := range old {
			if kept := filepath.Join(folder, filepath.Base(path)); exists(kept) {
				err = errors.Join(err, os.RemoveAll(path), e.linkOrCopy(kept, path))
			}
			index.WriteString(path + "\n")
		}
		if err := cmp.Or(err, durable.WriteFile(e.Index, []byte(index.String()))); err != nil {
			return err
		}
		return os.RemoveAll(folder)
	})
}

// KeepNothing takes [Exchange.KeepOld] and [Exchange.KeepLogs] back, once the new data are proved.
func (e Exchange) KeepNothing(logs string) error {
	return errors.Join(e.removeAll(e.order()), e.user().Do(func() error { return os.RemoveAll(logs) }))
}
