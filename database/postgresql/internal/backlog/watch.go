package backlog

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/problem"
)

const (
	failsAfter = 10 * time.Second // a file that fails for this long is reported
	hangsAfter = 30 * time.Second // and so is one that only waits

	retryStep = 2 * time.Second // by which the pause between two attempts grows
	retryMost = time.Minute
)

// Watch follows a backlog from look to look, and spaces the attempts to mend it.
type Watch struct {
	mu     sync.Mutex
	oldest string
	since  time.Time // when it became the oldest
	busy   bool
	tries  int
	next   time.Time
}

// Waited is how long the oldest of the ready files has been that.
func (w *Watch) Waited(now time.Time, ready []string) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	oldest := ""
	if len(ready) > 0 {
		oldest = ready[0]
	}
	if oldest == "" || oldest != w.oldest {
		w.oldest, w.since = oldest, now
	}
	return now.Sub(w.since)
}

// Begin reports whether an attempt may begin. [Watch.End] must follow then.
func (w *Watch) Begin(now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	begins := w.due(now)
	w.busy = w.busy || begins
	return begins
}

// End records whether an attempt achieved something.
func (w *Watch) End(now time.Time, helped bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.tries++; helped {
		w.tries = 0
	}
	w.busy, w.next = false, now.Add(min(time.Duration(w.tries)*retryStep, retryMost))
}

func (w *Watch) due(now time.Time) bool { return !w.busy && !now.Before(w.next) }

// Archiver is how a server's archiver stands. It is zero where none runs, or no file waits.
type Archiver struct {
	Waited  time.Duration
	Failing string // the ready file on which it failed last
}

// GapFile, in the data directory, names the first and the last of files that this server could
// neither archive nor keep.
const GapFile = "solevip.gap"

// Gap reads [GapFile].
func Gap(data string) (first, last string) {
	text, _ := local.OwnerOf(data).ReadFile(filepath.Join(data, GapFile))
	first, last, _ = strings.Cut(strings.TrimSpace(string(text)), " ")
	if !Needed(first) || !Needed(last) {
		return "", ""
	}
	return first, last
}

// Problems says what keeps files out of the archive.
func (w *Watch) Problems(now time.Time, data string, a Archiver) (out []dbstate.Problem) {
	const remedy = "see the PostgreSQL log; correct archive_command or archive_library, or their storage"
	switch {
	case a.Failing != "" && a.Waited >= failsAfter:
		out = append(out, dbstate.Problem{Code: problem.ArchiverFails, Text: "the archiver fails on " + a.Failing + ", so the WAL archive falls behind", Remedy: remedy, Warns: true})
	case a.Waited >= hangsAfter:
		out = append(out, dbstate.Problem{Code: problem.ArchiverFails, Text: "the archiver makes no progress, so the WAL archive falls behind", Remedy: remedy, Warns: true})
	}
	kept := Kept(data)
	if len(kept) > 0 {
		out = append(out, dbstate.Problem{
			Code: problem.ArchiveGap, Warns: true,
			Text:   fmt.Sprintf("the WAL archive may have a gap: archiving failed for the files in %s; solevip retries archive_command", filepath.Dir(kept[0])),
			Remedy: "compare them with the archive and add them by hand, or take a new base backup; then delete that folder",
		})
	}
	first, last := Gap(data)
	if first != "" {
		out = append(out, dbstate.Problem{
			Code: problem.ArchiveGap, Warns: true,
			Text:    fmt.Sprintf("the WAL archive may have a gap from %s to %s: the previous primary had not archived them, and this server doesn't have them", first, last),
			Remedy:  "bring the previous primary back, or take a new base backup; then",
			Command: problem.Command("rm", filepath.Join(data, GapFile)),
		})
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case a.Failing == "" && len(kept) == 0 && first == "":
		w.tries, w.next = 0, time.Time{}
	case w.due(now):
		out = append(out, dbstate.Problem{Code: problem.BeingFixed, Text: "some WAL files still wait to be archived, as after a change of role; solevip archives them, and warns if that fails", Fixable: true})
	}
	return out
}
