package backlog

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/local"
)

// Archive runs the operator's commands. A path is relative to the data directory.
type Archive interface {
	// Push reports whether archive_command took a file.
	Push(ctx context.Context, name, path string) bool
	// Fetch returns what the archive has, or nil.
	Fetch(ctx context.Context, name string) []byte
}

var tested = regexp.MustCompile(`(?:\btest|\[) +! +-[ef] +["']?(/[^\s"'$%;&|]*)%f["']? `)

// Tested is the path by which an archive_command of the form "test ! -f PATH && ..." refuses a
// file that it has; or "". The file there can be compared without a restore_command.
func Tested(command, name string) string {
	if m := tested.FindStringSubmatch(command); m != nil {
		return m[1] + name
	}
	return ""
}

// Late archives what the server's archiver doesn't.
type Late struct {
	Data    string
	Archive Archive
}

// Readme is the note in each folder of kept files.
const Readme = "README.txt"

// Kept lists the files that are kept beside the data because the archive lacks them.
func Kept(data string) (paths []string) {
	prefix, beside := local.KeptPath(data, ""), confine.To(data).Beside()
	folders, _ := beside.ReadDir(filepath.Dir(prefix))
	for _, folder := range folders {
		dir := filepath.Join(filepath.Dir(prefix), folder.Name())
		if !folder.IsDir() || !strings.HasPrefix(dir, prefix) || !strings.HasSuffix(dir, local.NotArchived) {
			continue
		}
		files, _ := beside.ReadDir(dir)
		for _, file := range files {
			if file.Type().IsRegular() && Needed(file.Name()) {
				paths = append(paths, filepath.Join(dir, file.Name()))
			}
		}
	}
	return paths
}

// Put reports whether the archive has a file now. It may have had it before, and many commands
// refuse to archive a file twice.
func (l Late) Put(ctx context.Context, name, path string) bool {
	return l.Archive.Push(ctx, name, path) || l.has(ctx, name, path)
}

func (l Late) has(ctx context.Context, name, path string) bool {
	archived := l.Archive.Fetch(ctx, name)
	if archived == nil {
		return false
	}
	own, err := local.OwnerOf(l.Data).ReadFile(filepath.Join(l.Data, path))
	return err == nil && slices.Equal(own, archived)
}

// Fix tries to correct three problems: a file on which the archiver fails, the kept files, and a
// gap. It reports whether that helped.
func (l Late) Fix(ctx context.Context, failing string, inherited bool, keep func() error) (helped bool, err error) {
	if failing != "" {
		helped, err = l.unblock(ctx, failing, inherited, keep)
	}
	count, failed := l.putKept(ctx)
	// A former writer archives in order, so the archive has all files between these two.
	if first, last := Gap(l.Data); first != "" && l.Archive.Fetch(ctx, last) != nil && l.Archive.Fetch(ctx, first) != nil {
		helped, err = true, errors.Join(err, local.OwnerOf(l.Data).Remove(filepath.Join(l.Data, GapFile)))
	}
	return helped || count > 0, errors.Join(err, failed)
}

// unblock takes a file on which the archiver fails off its list, if the archive has the same. An
// inherited file also goes if the archive refuses it and takes a newer one: keep saves it first.
// It reports whether the file went.
func (l Late) unblock(ctx context.Context, name string, inherited bool, keep func() error) (bool, error) {
	log := Log{Data: l.Data}
	if l.has(ctx, name, "pg_wal/"+name) {
		return true, log.MarkDone(name)
	}
	ready := log.Ready()
	if !inherited || !slices.Contains(ready, name) {
		return false, nil
	}
	newest := ready[len(ready)-1]
	if newest == name || !l.Archive.Push(ctx, newest, "pg_wal/"+newest) {
		return false, nil
	}
	if err := log.MarkDone(newest); err != nil {
		return false, err
	}
	if slices.Contains(log.Ready(), name) && !l.Archive.Push(ctx, name, "pg_wal/"+name) {
		if err := keep(); err != nil {
			return false, err
		}
	}
	return true, log.MarkDone(name)
}

// stage is where the commands find a kept file. Backups leave out what has this prefix.
const stage = "pgsql_tmp.solevip"

// putKept archives the kept files in order, and deletes each that the archive has. It returns how
// many.
func (l Late) putKept(ctx context.Context) (count int, err error) {
	tidy := func() error { return confine.To(l.Data).RemoveAll(filepath.Join(l.Data, stage)) }
	for _, path := range Kept(l.Data) {
		name := filepath.Base(path)
		err := l.stage(path)
		archived := err == nil && l.Put(ctx, name, stage+"/"+name)
		if err = errors.Join(err, tidy(), ctx.Err()); err != nil {
			return count, err
		}
		if !archived {
			continue
		}
		if err := l.discard(path); err != nil {
			return count, err
		}
		count++
	}
	return count, nil
}

// stage lays a file out as in pg_wal: pgBackRest's asynchronous push goes by archive_status.
func (l Late) stage(path string) error {
	text, err := confine.To(l.Data).Beside().ReadFile(path)
	if err != nil {
		return err
	}
	dir, name := filepath.Join(l.Data, stage), filepath.Base(path)
	return local.OwnerOf(l.Data).Do(func() error {
		return errors.Join(os.MkdirAll(dir+"/archive_status", 0o700), os.WriteFile(dir+"/"+name, text, 0o600),
			os.WriteFile(dir+"/archive_status/"+name+".ready", nil, 0o600))
	})
}

// discard deletes a kept file, and its folder with the last one.
func (l Late) discard(path string) error {
	beside := confine.To(l.Data).Beside()
	if err := beside.Remove(path); err != nil {
		return err
	}
	left, err := beside.ReadDir(filepath.Dir(path))
	if err != nil || len(left) > 1 || len(left) == 1 && left[0].Name() != Readme {
		return err
	}
	return beside.RemoveAll(filepath.Dir(path))
}
