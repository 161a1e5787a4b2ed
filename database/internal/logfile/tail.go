package logfile

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/local"
)

// Tail is the end of a log, from one transaction on. The zero value has no transaction.
type Tail struct {
	first   Transaction
	ofUsers bool
	spans   []Span
}

// Span is the transactions of one server, in one domain, from First to the number Last.
type Span struct {
	First Transaction
	Last  uint64
}

// Spans returns the GTIDs of the tail.
func (t Tail) Spans() []Span { return t.spans }

// Add makes the next transaction of the log a part of the tail.
func (t *Tail) Add(next Transaction) {
	if t.first.Offset == 0 {
		t.first = next
	}
	t.ofUsers = t.ofUsers || next.OfUsers
	i := slices.IndexFunc(t.spans, func(s Span) bool {
		return s.First.Server == next.Server && s.First.Domain == next.Domain && s.First.UUID == next.UUID
	})
	if i < 0 {
		t.spans = append(t.spans, Span{next, next.Number})
	} else {
		t.spans[i].Last = next.Number
	}
}

// Keep saves a tail beside a data directory, and returns the file once the disk has it. A tail with
// only solevip's own writes isn't saved. An encrypted log is saved as a whole.
func Keep(data string, log Log, t Tail) (path string, err error) {
	if !t.ofUsers && !log.Encrypted {
		return "", nil
	}
	info, err := os.Stat(log.Path)
	if err != nil {
		return "", err
	}
	// The name is the same at each attempt, and another one after GTIDs or file names were used again.
	when := info.ModTime()
	if !log.Encrypted {
		when = time.Unix(int64(t.first.Time), 0)
	}
	path = local.KeptPath(data, fmt.Sprintf("%s-%s-%d.binlog", when.UTC().Format("20060102-150405"), strings.TrimPrefix(filepath.Ext(log.Path), "."), t.first.Offset))
	if saved, err := os.Lstat(path); err == nil && saved.Size() >= log.head+info.Size()-t.first.Offset {
		return path, confine.To(data).Beside().Sync(filepath.Dir(path))
	}
	file, err := local.OwnerOf(data).Open(log.Path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	return path, Save(data, file, log.head, t.first.Offset, path)
}

// KeepFrom saves one transaction and all that follows it, in a server's logs with these paths.
func KeepFrom(data string, paths []string, isFirst func(Transaction) bool) error {
	if len(paths) == 0 {
		return errors.New("the binary logs with these transactions were purged")
	}
	earlier, newest := paths[:len(paths)-1], paths[len(paths)-1]
	var whole, tail Tail
	log, err := Read(data, newest, func(_ Log, next Transaction) {
		if whole.Add(next); len(tail.spans) > 0 || isFirst(next) {
			tail.Add(next)
		}
	})
	switch {
	case err != nil:
		return err
	case log.Encrypted:
		return errors.New("the binary log is encrypted")
	case len(tail.spans) == 0:
		if err := KeepFrom(data, earlier, isFirst); err != nil {
			return err
		}
		tail = whole
	}
	_, err = Keep(data, log, tail)
	return err
}

// Save writes a log's head and its end to a file beside the data, and returns once the disk has it.
// The daemon and the server's unit may both be here, so a file that is there only gives way to a
// longer one.
func Save(data string, log io.ReaderAt, head, from int64, path string) error {
	beside, partial := confine.To(data).Beside(), filepath.Join(filepath.Dir(path), ".solevip-partial-"+rand.Text())
	out, err := beside.Create(partial)
	if err != nil {
		return err
	}
	defer beside.Remove(partial)
	size, err := io.Copy(out, io.MultiReader(io.NewSectionReader(log, 0, head), io.NewSectionReader(log, from, math.MaxInt64-from)))
	if err := errors.Join(err, out.Sync(), out.Close()); err != nil {
		return err
	}
	err = beside.Link(partial, path)
	if errors.Is(err, fs.ErrExist) {
		var saved fs.FileInfo
		if saved, err = os.Lstat(path); err == nil && saved.Size() < size {
			err = beside.Rename(partial, path)
		}
	}
	if err != nil {
		return err
	}
	return beside.Sync(filepath.Dir(path))
}

// Index returns the paths in a server's index of logs, oldest first.
func Index(index, data string) (paths []string, err error) {
	text, err := local.OwnerOf(data).ReadFile(index)
	for line := range strings.Lines(string(text)) {
		path := strings.TrimSpace(line)
		if !filepath.IsAbs(path) {
			path = filepath.Join(data, path)
		}
		paths = append(paths, path)
	}
	return paths, err
}
