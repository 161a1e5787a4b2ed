package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// File is a number in a file, which an operator or a program writes: without a weight, 0 is good and anything else
// bad; with one, the weight counts so many times. A file that isn't there says 0.
type File struct{ Path string }

func (p File) Probe(ctx context.Context) error {
	n, err := p.Count(ctx)
	if err == nil && n != 0 {
		err = no("%s contains %d", p.Path, n)
	}
	return err
}

// Count reads the number.
func (p File) Count(context.Context) (int, error) {
	text, err := p.read()
	if err != nil || text == absent {
		return 0, err
	}
	n, err := strconv.Atoi(strings.TrimSpace(text))
	if err != nil || n < -mostCount || n > mostCount {
		return 0, fmt.Errorf("%s doesn't contain a number from -254 to 254", p.Path)
	}
	return n, nil
}

const (
	mostCount = 254 // more than any priority can make use of
	absent    = "\x00"
)

// read reads the beginning of the file; absent when there is none.
func (p File) read() (string, error) {
	info, err := os.Stat(p.Path) // before opening: a pipe would block
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return absent, nil
	case err != nil:
		return "", err
	case !info.Mode().IsRegular():
		return "", fmt.Errorf("%s is not a regular file", p.Path)
	}
	f, err := os.Open(p.Path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, 64))
	return string(b), err
}

// Process is good while so many processes run a program of this name: that of the executable, or of the task; or while so many have
// this command line.
type Process struct {
	Name    string
	Command []string // in place of a name: the words that the command line begins with
	Whole   bool     // and has no others
	Least   int
	Most    int    // 0: any number
	Proc    string // empty: /proc
}

func (p Process) Probe(context.Context) error {
	fsys, err := procfs.NewFS(cmp.Or(p.Proc, procfs.DefaultMountPoint))
	if err != nil {
		return err
	}
	all, err := fsys.AllProcs()
	if err != nil {
		return err
	}
	found := 0
	for _, candidate := range all {
		if p.runs(candidate) {
			found++
		}
	}
	called := p.Name
	if len(p.Command) > 0 {
		called = strings.Join(p.Command, " ")
	}
	switch {
	case found < p.Least:
		return no("%d processes called %s, fewer than %d", found, called, p.Least)
	case found > p.Most && p.Most > 0:
		return no("%d processes called %s, more than %d", found, called, p.Most)
	}
	return nil
}

// runs looks at one process, which may end meanwhile. A zombie has no executable and no command line, and doesn't count.
func (p Process) runs(candidate procfs.Proc) bool {
	if len(p.Command) > 0 {
		return p.commanded(candidate)
	}
	stat, err := candidate.Stat()
	if err != nil || stat.State == "Z" {
		return false
	}
	if stat.Comm == p.Name {
		return true
	}
	exe, _ := candidate.Executable()
	return exe != "" && filepath.Base(strings.TrimSuffix(exe, " (deleted)")) == p.Name
}

// commanded compares a process's command line.
func (p Process) commanded(candidate procfs.Proc) bool {
	words, _ := candidate.CmdLine()
	if len(words) < len(p.Command) || p.Whole && len(words) > len(p.Command) {
		return false
	}
	return slices.Equal(words[:len(p.Command)], p.Command)
}
