package daemon

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

// groupDir is [writeFile] for hundreds of groups, of which mostly just the deadline is new.
type groupDir struct {
	runDir  string
	open    *os.File // for a series of writes
	written map[string]*fileText
	buffer  []byte
}

// fileText is a group's file without a deadline, and its JSON on both sides of that.
type fileText struct {
	of            groupFile
	before, after []byte
}

const deadlineField, clockField = "\n  \"deadline\": \"", "\",\n  \"clock_ns\": "

func (d *groupDir) write(f groupFile) error {
	if d.open == nil {
		d.open, _ = os.Open(filepath.Dir(groupPath(d.runDir, f.Group)))
	}
	if d.open != nil && d.replace(f.Group+".json", d.text(f)) {
		return nil
	}
	return writeFile(groupPath(d.runDir, f.Group), f) // which makes the directory, or says what is wrong
}

// text is valid until the next call.
func (d *groupDir) text(f groupFile) []byte {
	bare := f
	bare.Deadline, bare.Clock = "", 0
	t := d.written[f.Group]
	if t == nil || !t.of.standsFor(bare, 0) {
		all, _ := json.MarshalIndent(bare, "", "  ") // of plain values
		t = &fileText{of: bare}
		t.before, t.after, _ = bytes.Cut(append(all, '\n'), []byte(deadlineField+clockField+"0"))
		d.written[f.Group] = t
	}
	b := append(append(d.buffer[:0], t.before...), deadlineField+f.Deadline+clockField...)
	d.buffer = append(strconv.AppendInt(b, f.Clock, 10), t.after...)
	return d.buffer
}

// replace reports whether it put a new file in the old one's place.
func (d *groupDir) replace(name string, text []byte) bool {
	dir := int(d.open.Fd())
	file, err := unix.Openat(dir, name+".new", unix.O_WRONLY|unix.O_CREAT|unix.O_TRUNC|unix.O_CLOEXEC|unix.O_NONBLOCK, 0o644)
	if err != nil {
		return false
	}
	n, _ := unix.Write(file, text)
	return unix.Close(file) == nil && n == len(text) && unix.Renameat(dir, name+".new", dir, name) == nil
}

func (d *groupDir) close() {
	if d.open != nil {
		d.open.Close()
		d.open = nil
	}
}
