package health

import (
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
	dir := p.Proc
	if dir == "" {
		dir = "/proc"
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	found := 0
	for _, e := range entries {
		if _, err := strconv.Atoi(e.Name()); err == nil && p.runs(filepath.Join(dir, e.Name())) {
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
func (p Process) runs(dir string) bool {
	if len(p.Command) > 0 {
		return p.commanded(dir)
	}
	stat, err := os.ReadFile(filepath.Join(dir, "stat"))
	if err != nil {
		return false
	}
	// proc(5): pid (comm) state ...; comm may hold anything, so the last parenthesis ends it.
	text := string(stat)
	open, end := strings.IndexByte(text, '('), strings.LastIndexByte(text, ')')
	if open < 0 || end < open || strings.HasPrefix(strings.TrimSpace(text[end+1:]), "Z") {
		return false
	}
	if text[open+1:end] == p.Name {
		return true
	}
	exe, err := os.Readlink(filepath.Join(dir, "exe"))
	return err == nil && filepath.Base(strings.TrimSuffix(exe, " (deleted)")) == p.Name
}

// commanded compares a process's command line.
func (p Process) commanded(dir string) bool {
	line, err := os.ReadFile(filepath.Join(dir, "cmdline"))
	if err != nil || len(line) == 0 {
		return false
	}
	words := strings.Split(strings.TrimSuffix(string(line), "\x00"), "\x00")
	if len(words) < len(p.Command) || p.Whole && len(words) > len(p.Command) {
		return false
	}
	return slices.Equal(words[:len(p.Command)], p.Command)
}
