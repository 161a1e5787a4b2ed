package local

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/durable"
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
func (e Exchange) Kept() []database.Problem {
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
	return []database.Problem{{
		Code:   problem.WritesKept,
		Text:   "solevip kept what the writer may lack: " + strings.Join(names, ", "),
		Remedy: "look whether any of it is needed, enter that at the writer, then delete it",
		Kept:   true,
	}}
}

// oldData matches the names that [Exchange.KeepOld] gives.
var oldData = regexp.MustCompile(`-extra-\d{8}-\d{6}b*$`)

// IsOldData reports whether a directory has the name of old data that a new copy replaced.
func IsOldData(path string) bool { return oldData.MatchString(path) }

func describeKept(path string) string {
	switch {
	case IsOldData(path):
		return "old data that a new copy replaced"
	case strings.HasSuffix(path, logsSuffix):
		return "binary logs of the old data"
	case filepath.Ext(path) == ".binlog":
		return "removed transactions, as a binary log"
	case strings.HasSuffix(path, NotArchived):
		return "log files that the archive lacks; the writer has their commits"
	}
	return "transactions of this server"
}

// keptPaths lists what was kept, oldest first.
func (e Exchange) keptPaths() (paths []string) {
	places := e.besides()
	if e.Index != "" {
		places = append(places, e.Index)
	}
	for _, place := range places {
		paths = append(paths, withPrefix(filepath.Dir(place), filepath.Base(place)+besideInfix)...)
	}
	paths = append(paths, e.keptInside()...)
	if there, linked := e.behindLink(); linked {
		paths = append(paths, there.keptInside()...)
	}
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
	return durable.WriteFile(e.order(), []byte(name))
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
	name, err := os.ReadFile(e.order())
	if err != nil || len(logs) == 0 {
		return "", err
	}
	folder = KeptPath(e.Index, filepath.Base(string(name))+logsSuffix)
	if err := os.Mkdir(folder, 0o700); err != nil {
		return "", err
	}
	for _, path := range logs {
		if to := filepath.Join(folder, filepath.Base(path)); os.Link(path, to) != nil {
			if err := copyFile(path, to); err != nil { // the index is on another disk
				return "", errors.Join(err, os.RemoveAll(folder))
			}
		}
	}
	return folder, errors.Join(durable.SyncDir(folder), durable.SyncDir(filepath.Dir(folder)))
}

// retire carries out the order of KeepOld. From then on the old data can't come back.
func (e Exchange) retire() error {
	name, err := os.ReadFile(e.order())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	disks := []Exchange{e}
	if there, linked := e.behindLink(); linked {
		disks = append(disks, there)
	}
	for _, disk := range disks {
		kept := filepath.Join(disk.Data, disk.insidePrefix()+filepath.Base(string(name)))
		if err := renameDurably(disk.old(), kept); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	_ = e.moveOut(renameDurably) // they are as safe inside, and Kept finds them there
	return errors.Join(os.Remove(e.order()), durable.SyncDir(e.Data))
}

// MoveKeptOut moves old data out of the data directory that no rename could. It copies them, which
// takes time. That is for servers whose tools would send or delete all that is in the directory.
func (e Exchange) MoveKeptOut() error {
	if err := e.moveOut(e.moveAcrossDisks); err != nil {
		return fmt.Errorf("old data are kept inside the data directory; move them elsewhere, or delete them: %w", err)
	}
	return nil
}

// moveOut puts each folder of old data beside the data directory, with its part from the other disk.
func (e Exchange) moveOut(move func(from, to string) error) error {
	for _, kept := range e.keptInside() {
		if err := e.gather(kept, move); err != nil {
			return err
		}
		name := e.nameOf(kept)
		var err error
		for _, place := range e.besides() {
			if err = renameDurably(kept, KeptPath(place, name)); err == nil {
				break
			}
		}
		if err != nil {
			err = move(kept, KeptPath(e.Data, name))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// gather makes a folder of old data one with which a server can start. Its link must go: that leads
// to the files of the running server.
func (e Exchange) gather(kept string, move func(from, to string) error) error {
	if err := e.own(kept); err != nil {
		return err
	}
	there, linked := e.behindLink()
	if !linked {
		return nil
	}
	folder, part := filepath.Join(kept, e.Linked), filepath.Join(there.Data, there.insidePrefix()+e.nameOf(kept))
	if _, err := os.Readlink(folder); err == nil {
		if err := os.Remove(folder); err != nil {
			return err
		}
	}
	if _, err := os.Lstat(part); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := e.own(part); err != nil {
		return err
	}
	return move(part, folder)
}

// own gives a folder to the owner of the data, who owns all in it already.
func (e Exchange) own(folder string) error {
	user, group, err := Owner(e.Data)
	if err != nil {
		return err
	}
	return os.Lchown(folder, user, group)
}

func renameDurably(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return errors.Join(durable.SyncDir(filepath.Dir(to)), durable.SyncDir(filepath.Dir(from)))
}

// moveAcrossDisks copies a folder, and then deletes it. Each of the two is whole while it has its name.
func (e Exchange) moveAcrossDisks(from, to string) error {
	if renameDurably(from, to) == nil {
		return nil
	}
	if _, err := os.Lstat(to); err != nil { // otherwise a crash came after the copy
		if err := e.copyWhole(from, to); err != nil {
			return err
		}
	}
	gone := Exchange{Data: filepath.Dir(from)}.gone()
	if err := errors.Join(os.RemoveAll(gone), renameDurably(from, gone)); err != nil {
		return err
	}
	return os.RemoveAll(gone)
}

// copyWhole fills at most half of the free room: the other disk may be the system's.
func (e Exchange) copyWhole(from, to string) error {
	dir := filepath.Dir(to)
	partial := filepath.Join(dir, ".solevip-partial-"+filepath.Base(to))
	if err := os.RemoveAll(partial); err != nil {
		return err
	}
	room, _, err := Free(dir)
	if err != nil {
		return err
	}
	if need := sizeOf(from); need > room/2 {
		return fmt.Errorf("%s has %d MB, too much for the disk of %s", from, need>>20, dir)
	}
	if err := errors.Join(copyTree(from, partial), ChownLike(partial, e.Data)); err != nil {
		return errors.Join(err, os.RemoveAll(partial))
	}
	return renameDurably(partial, to)
}
