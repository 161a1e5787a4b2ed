package daemon

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/notify"
)

// groupFile is a group's file in the run directory: for scripts that want the epoch, and for the
// next process of this boot, which may keep what is up.
type groupFile struct {
	Group    string       `json:"group"`
	Epoch    uint64       `json:"epoch"`
	Holder   string       `json:"holder"`   // node; "" when nobody holds it
	Up       bool         `json:"up"`       // the addresses are up on this node
	Keep     bool         `json:"keep"`     // and a later process of this boot may keep them up (claim.View.Keeps)
	Deadline string       `json:"deadline"` // of this node's lease, by the wall clock; "" when it has none
	Clock    int64        `json:"clock_ns"` // the same by the node's own clock, in ns
	Boot     arbiter.Boot `json:"boot"`     // of this node
	// Addresses are those that are up, as the ledger calls them, and Ledger is the version of it
	// that is in force.
	Addresses string `json:"addresses,omitempty"`
	Ledger    int    `json:"ledger,omitempty"`
	// Left is for a next process whose file has no such group; nil where nothing is to be given back.
	Left *leftover `json:"left,omitempty"`
}

// keeps reports whether a later process of the boot may keep the group up at an instant. One without a lease has no deadline here.
func (f groupFile) keeps(boot arbiter.Boot, now time.Duration) bool {
	return f.Keep && f.Boot == boot && f.Holder == boot.Node && (f.Clock == 0 || now < time.Duration(f.Clock))
}

func readGroup(path string) (f groupFile, err error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return f, err
	}
	if err := json.Unmarshal(b, &f); err != nil {
		return f, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

func groupPath(runDir, group string) string {
	return filepath.Join(runDir, "groups", group+".json")
}

// fileWriter writes the groups' files beside the loop, which must not wait for a disk. Of what
// waits, a group's newest state is written and the rest skipped. A file may lag behind, and a
// successor doesn't trust it alone: it keeps what the kernel, too, still has up.
type fileWriter struct {
	dir    string
	log    *slog.Logger
	wake   chan struct{}
	groups groupDir // run's own

	mu        sync.Mutex
	waiting   map[string]groupFile
	handover  *handoverFile              // nil: none waits
	incidents map[string]notify.Incident // nil: none wait
	failed    map[string]string          // group: the error that was logged last

	ended chan struct{} // closed when run is done
}

// handoverFile is a hand-over on its way to the disk.
type handoverFile struct {
	handover
	written func(error) // is called once
}

func newFileWriter(dir string, log *slog.Logger) *fileWriter {
	return &fileWriter{
		dir: dir, log: log, wake: make(chan struct{}, 1), groups: groupDir{runDir: dir, written: map[string]*fileText{}},
		waiting: map[string]groupFile{}, failed: map[string]string{}, ended: make(chan struct{}),
	}
}

func (w *fileWriter) put(f groupFile) {
	w.mu.Lock()
	w.waiting[f.Group] = f
	w.mu.Unlock()
	w.begin()
}

// putHandover prepares a hand-over, and reports whether the successor will find it and every group's file.
func (w *fileWriter) putHandover(h handover, written func(error)) {
	w.mu.Lock()
	w.handover = &handoverFile{h, written}
	w.mu.Unlock()
	w.begin()
}

func incidentsPath(runDir string) string { return filepath.Join(runDir, "incidents.json") }

// putIncidents keeps what was notified of the verdicts, for the next process.
func (w *fileWriter) putIncidents(open map[string]notify.Incident) {
	w.mu.Lock()
	w.incidents = open
	w.mu.Unlock()
	w.begin()
}

// try reports why a hand-over could not be written now.
func (w *fileWriter) try(ctx context.Context, h handover) error {
	written := make(chan error, 1)
	w.putHandover(h, func(err error) { written <- err })
	select {
	case err := <-written:
		return err
	case <-w.ended:
		return mailbox.ErrStopped
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (w *fileWriter) begin() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// run writes until ctx ends, and then what was put by then.
func (w *fileWriter) run(ctx context.Context) {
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

func (w *fileWriter) flush() {
	w.mu.Lock()
	waiting, last, incidents := w.waiting, w.handover, w.incidents
	w.waiting, w.handover, w.incidents = make(map[string]groupFile, len(waiting)), nil, nil
	w.mu.Unlock()
	var first error
	defer w.groups.close()
	for group, f := range waiting {
		f, text := w.newest(f), ""
		if err := w.groups.write(f); err != nil {
			text = err.Error()
			first = cmp.Or(first, err)
			w.putBack(f)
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
	if last == nil {
		return
	}
	if first == nil {
		first = writeFile(preparedPath(w.dir), last.handover)
	}
	last.written(first)
}

// newest is what was put for a group while the files before it were written, or else f.
func (w *fileWriter) newest(f groupFile) groupFile {
	w.mu.Lock()
	defer w.mu.Unlock()
	if newer, is := w.waiting[f.Group]; is {
		delete(w.waiting, f.Group)
		return newer
	}
	return f
}

// putBack has a file that could not be written tried again beside the next one.
func (w *fileWriter) putBack(f groupFile) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, newer := w.waiting[f.Group]; !newer {
		w.waiting[f.Group] = f
	}
}

func writeFile(path string, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(path+".new", append(b, '\n'), 0o644); err != nil {
		return err
	}
	return os.Rename(path+".new", path) // readers see the old one or the new one
}

// wallClock is the wall clock's reading when so much time will have passed.
func wallClock(left time.Duration) string { return time.Now().Add(left).Format(time.RFC3339Nano) }

// writeGroup has a group's file written. With hundreds of groups a file for each beat would be most
// of what the daemon does, so a later deadline alone waits until half of the ttl is left of the one
// that is written, unless the daemon leaves.
func (w *fileWriter) writeGroup(v *view, g *group, leaves bool) {
	if w == nil || !g.o.Member {
		return
	}
	is := g.machine.View()
	lease := g.o.Protection != arbiter.ProtectVRRP
	if !lease {
		is.Deadline = 0
	}
	left := v.leftover(g)
	f := groupFile{
		Group: g.o.Name, Epoch: is.Group.Epoch, Holder: is.Group.Holder.Node, Up: is.Role == claim.Holder, Keep: is.Keeps,
		Clock: int64(is.Deadline), Boot: v.o.Boot, Addresses: is.Addresses, Ledger: v.record.Version, Left: left,
	}
	if !leaves && g.filed.standsFor(f, v.now+v.o.TTL/2) {
		return
	}
	g.filed = f
	if is.Deadline > 0 {
		f.Deadline = wallClock(is.Deadline - v.now)
	}
	w.put(f)
}

// standsFor reports whether a newer file need not be written: it says the same, or all that is new
// is a later deadline while this one lasts beyond until.
func (f groupFile) standsFor(newer groupFile, until time.Duration) bool {
	if time.Duration(f.Clock) > until && newer.Clock > f.Clock {
		f.Clock = newer.Clock
	}
	if f.Left != nil && newer.Left != nil {
		f.Left = newer.Left // it follows from the configuration
	}
	return f == newer
}

// Held names the groups that a daemon has up, or left up, by the files in its run directory.
func Held(runDir string) []string {
	var out []string
	paths, _ := filepath.Glob(groupPath(runDir, "*"))
	for _, path := range paths {
		if f, err := readGroup(path); err == nil && f.keeps(f.Boot, Clock()) {
			out = append(out, f.Group)
		}
	}
	return out
}

// LedgerVersion is the version of the ledger in force that a daemon noted in its run directory
// last; 0 when it noted none.
func LedgerVersion(runDir string) int {
	newest := 0
	paths, _ := filepath.Glob(groupPath(runDir, "*"))
	for _, path := range paths {
		if f, err := readGroup(path); err == nil {
			newest = max(newest, f.Ledger)
		}
	}
	return newest
}
