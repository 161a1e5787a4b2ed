package rundir

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/notify"
)

// Writer writes files for the event loop, which must not wait for a disk. It writes only the newest
// state of each group. A file may lag behind, so a successor keeps only what the kernel still has
// up, too.
type Writer struct {
	dir    string
	log    *slog.Logger
	wake   chan struct{}
	groups groupDir // only Run uses it

	mu          sync.Mutex
	waiting     map[string]Group
	reloadState *pendingReloadState        // nil: none waits
	outages     any                        // likewise
	incidents   map[string]notify.Incident // nil: none wait
	failed      map[string]string          // group: the error that was logged last

	ended chan struct{} // closed when Run returns
}

// pendingReloadState is a reload state on its way to the disk.
type pendingReloadState struct {
	content ReloadState
	written func(error) // is called once
}

// NewWriter returns a writer that writes nothing until [Writer.Run] is called.
func NewWriter(dir string, log *slog.Logger) *Writer {
	return &Writer{
		dir: dir, log: log, wake: make(chan struct{}, 1), groups: groupDir{runDir: dir},
		waiting: map[string]Group{}, failed: map[string]string{}, ended: make(chan struct{}),
	}
}

// PutGroup queues a group's file.
func (w *Writer) PutGroup(f Group) {
	w.mu.Lock()
	w.waiting[f.Group] = f
	w.mu.Unlock()
	w.notify()
}

// PrepareReloadState queues a reload state. written gets nil if the reload state and every group's
// file are on the disk.
func (w *Writer) PrepareReloadState(h ReloadState, written func(error)) {
	w.mu.Lock()
	w.reloadState = &pendingReloadState{h, written}
	w.mu.Unlock()
	w.notify()
}

// PutIncidents queues the open incidents, for [ReadIncidents] in the next process.
func (w *Writer) PutIncidents(open map[string]notify.Incident) {
	w.mu.Lock()
	w.incidents = open
	w.mu.Unlock()
	w.notify()
}

// PutOutages queues the ongoing outages, for [ReadOutages] in the next process.
func (w *Writer) PutOutages(ongoing any) {
	w.mu.Lock()
	w.outages = ongoing
	w.mu.Unlock()
	w.notify()
}

// TryReloadState is [Writer.PrepareReloadState] that waits for the result.
func (w *Writer) TryReloadState(ctx context.Context, h ReloadState) error {
	written := make(chan error, 1)
	w.PrepareReloadState(h, func(err error) { written <- err })
	select {
	case err := <-written:
		return err
	case <-w.ended:
		return mailbox.ErrStopped
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (w *Writer) notify() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// Run writes until ctx ends, and then writes what is still queued.
func (w *Writer) Run(ctx context.Context) {
	defer close(w.ended)
	for {
		select {
		case <-w.wake:
			w.flush()
		case <-ctx.Done():
			w.flush()
			return
		}
	}
}

func (w *Writer) flush() {
	w.mu.Lock()
	waiting, last, incidents, outages := w.waiting, w.reloadState, w.incidents, w.outages
	w.waiting, w.reloadState, w.incidents, w.outages = make(map[string]Group, len(waiting)), nil, nil, nil
	w.mu.Unlock()
	var first error
	defer w.groups.close()
	for group, f := range waiting {
		f, text := w.newest(f), ""
		if err := w.groups.write(f); err != nil {
			text = err.Error()
			first = cmp.Or(first, err)
			w.retryLater(f)
		}
		if text != "" && text != w.failed[group] { // once, not at every beat
			w.log.Error("group file not written", "group", group, "error", text)
		}
		w.failed[group] = text
	}
	if incidents != nil {
		if err := writeFile(incidentsPath(w.dir), incidents); err != nil {
			w.log.Warn("file of incidents not written; after a restart a notification may be repeated, or lack its all-clear", "error", err)
		}
	}
	if outages != nil {
		if err := writeFile(outagesPath(w.dir), outages); err != nil {
			w.log.Warn("file of outages not written; after a restart the history may lack an outage's start", "error", err)
		}
	}
	if last == nil {
		return
	}
	if first == nil {
		first = writeFile(preparedPath(w.dir), last.content)
	}
	last.written(first)
}

// newest returns f, unless a newer state of its group was queued during this flush.
func (w *Writer) newest(f Group) Group {
	w.mu.Lock()
	defer w.mu.Unlock()
	if newer, is := w.waiting[f.Group]; is {
		delete(w.waiting, f.Group)
		return newer
	}
	return f
}

// retryLater queues a file that could not be written for the next flush.
func (w *Writer) retryLater(f Group) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, newer := w.waiting[f.Group]; !newer {
		w.waiting[f.Group] = f
	}
}

func writeFile(path string, v any) error { return writeFileAs(path, v, 0o644) }

func writeFileAs(path string, v any, mode os.FileMode) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(path+".new", append(b, '\n'), mode); err != nil {
		return err
	}
	return os.Rename(path+".new", path) // readers see the old one or the new one
}

// groupDir writes group files relative to their open directory. With thousands of groups, that
// saves a third of the processor time of [writeFile].
type groupDir struct {
	runDir string
	open   *os.File // during one flush
}

func (d *groupDir) write(f Group) error {
	if d.open == nil {
		d.open, _ = os.Open(filepath.Dir(groupPath(d.runDir, f.Group)))
	}
	text, err := json.MarshalIndent(f, "", "  ")
	if err == nil && d.open != nil && d.replace(f.Group+".json", append(text, '\n')) {
		return nil
	}
	return writeFile(groupPath(d.runDir, f.Group), f) // creates the directory, or returns the error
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
