package mariadb

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/problem"
)

// A former primary skips its own transactions if it replicates past them under its own server_id
// (refetch.go). Releases up to 0.4.0 let that happen, and so does a source that was set by hand.

const (
	// skippedNote is a file in the data directory that names a copy, and the transactions that it
	// skipped. It outlasts the logs that proved it.
	skippedNote = "solevip.skipped"
	// skipCheckPause is the least time between two comparisons that give no result.
	skipCheckPause = 5 * time.Second
)

// skipCheck is the last comparison of a replica's own transactions with those on its source.
type skipCheck struct {
	mu      sync.Mutex
	applier string // the process, source and thread that were compared
	next    time.Time
	done    bool
	found   string // the text of the note, in case it can't be written
}

// skippedOwn reports a copy that is known to lack its own transactions. It compares the logs once
// for each start of the applier.
func (pr *probe) skippedOwn(ctx context.Context, f facts) []dbstate.Problem {
	if f.writable() {
		return nil
	}
	if pr.skips.begin(f) {
		compare := pr.background(func(ctx context.Context) error { return pr.compareOwn(ctx, f) })
		job, _ := pr.reads.Start(context.Background(), "own transactions", compare)
		awaitBriefly(ctx, job)
	}
	noted, _ := local.ReadNote(filepath.Join(pr.o.Data, skippedNote))
	pr.skips.mu.Lock()
	defer pr.skips.mu.Unlock()
	last, found := strings.CutPrefix(cmp.Or(pr.skips.found, string(noted)), pr.data.copyID()+" ")
	if !found {
		return nil
	}
	return []dbstate.Problem{{
		Code:   problem.CommitsMissing,
		Text:   "the replica lacks commits that it made as the primary and lost in a crash, up to GTID " + last,
		Remedy: "rebuild this replica", Verb: "rebuild", Breaks: true, Gap: true,
	}}
}

func (f facts) applierIdentity() string {
	return fmt.Sprint(f.process, f.replica.source(), f.applierThread())
}

// begin reports whether a comparison is due. A server that never wrote has nothing to skip.
func (s *skipCheck) begin(f facts) bool {
	logged, _ := parsePosition(f.set["gtid_binlog_state"])
	wrote := slices.ContainsFunc(logged, func(g gtid) bool { return fmt.Sprint(g.server) == f.set["server_id"] })
	s.mu.Lock()
	defer s.mu.Unlock()
	compared := s.applier == f.applierIdentity() && (s.done || time.Now().Before(s.next))
	if !wrote || compared || f.replica["slave_io_running"] != "Yes" {
		return false
	}
	s.applier, s.next, s.done = f.applierIdentity(), time.Now().Add(skipCheckPause), false
	return true
}

func (pr *probe) compareOwn(ctx context.Context, f facts) error {
	copyID := pr.data.copyID()
	there, err := pr.db.wrap(pr.host.Dial(ctx, dbstate.Peer{Node: "the primary", Address: f.replica.source()}))
	if err != nil {
		return err
	}
	theirs, err := there.gtids(ctx, "@@global.gtid_binlog_state")
	if there.Close(); err != nil {
		return err
	}
	var skipped, pending position
	err = pr.db.withSession(ctx, func(c *session) (err error) {
		skipped, pending, err = c.ownMissing(ctx, theirs, true)
		return err
	})
	if err != nil || copyID != pr.data.copyID() {
		return err
	}
	text := copyID + " " + skipped.String()
	pr.skips.mu.Lock()
	pr.skips.done = pr.skips.applier == f.applierIdentity() && len(pending) == 0
	if len(skipped) > 0 {
		pr.skips.found = text
	}
	pr.skips.mu.Unlock()
	if len(skipped) == 0 {
		return nil
	}
	return confine.WriteNote(filepath.Join(pr.o.Data, skippedNote), []byte(text))
}

// forgetSkipped is for a promotion, by which an operator has accepted the loss.
func (pr *probe) forgetSkipped() error {
	pr.skips.mu.Lock()
	defer pr.skips.mu.Unlock()
	pr.skips.found = ""
	return pr.data.removeNote(skippedNote)
}

// ownMissing takes this server's last transaction, in each domain, from the state of a primary's log.
// It returns those that the replica went past without logging them, and those that it has yet to
// reach. A later local transaction hides the answer from the log's state, so only a search of the
// files finds it then. A log without any earlier transaction of this server proves nothing.
func (c *session) ownMissing(ctx context.Context, theirs position, search bool) (skipped, pending position, err error) {
	// The position comes first, because a transaction is logged before it counts as applied.
	applied, err1 := c.gtids(ctx, "@@global.gtid_slave_pos")
	own, err2 := c.Row(ctx, "SELECT @@global.server_id AS id, @@global.gtid_binlog_state AS state")
	logged, err3 := parsePosition(own["state"])
	if err := cmp.Or(err1, err2, err3); err != nil {
		return nil, nil, err
	}
	for _, g := range theirs {
		last := logged.numberOf(g)
		switch {
		case fmt.Sprint(g.server) != own["id"] || last == g.number:
			continue
		case !applied.reaches(position{g}):
			pending = append(pending, g)
			continue
		case last > g.number && search:
			if last, err = c.lastLogged(ctx, g); err != nil {
				return nil, nil, err
			}
		}
		if last != 0 && last < g.number {
			skipped = append(skipped, g)
		}
	}
	return skipped, pending, nil
}

// lastLogged returns the highest number, up to that of a transaction, which the logs show for its
// domain and server. It is 0 if that part is purged, or far back in an encrypted log.
func (c *session) lastLogged(ctx context.Context, g gtid) (uint64, error) {
	files, err1 := c.Rows(ctx, "SHOW BINARY LOGS")
	base, err2 := c.Row(ctx, "SELECT @@log_bin_basename AS path")
	if err := cmp.Or(err1, err2); err != nil {
		return 0, err
	}
	for _, file := range slices.Backward(files) {
		events, err := c.Rows(ctx, "SHOW BINLOG EVENTS IN "+mysqlbase.Quote(file["log_name"])+" LIMIT 3")
		if err != nil {
			return 0, err
		}
		list := mysqlbase.First(events, func(e map[string]string) bool { return e["event_type"] == "Gtid_list" })
		begins, err := parsePosition(strings.Trim(list["info"], "[]"))
		last := begins.numberOf(g)
		if err != nil || last == g.number {
			return last, err
		} else if last > g.number {
			continue
		}
		path := filepath.Join(filepath.Dir(base["path"]), file["log_name"])
		var found uint64
		whole, err := c.db.readRecent(ctx, path, func(t gtid) {
			if t.domain == g.domain && t.server == g.server && t.number <= g.number {
				found = max(found, t.number)
			}
		})
		if !whole {
			return found, err
		}
		return max(last, found), err
	}
	return 0, nil
}

// awaitOwn waits until a standby has applied its own truncated transactions, and refuses one that
// skipped them. The standby's own daemon may be too old to report that, or not have seen it yet.
func (c *session) awaitOwn(ctx context.Context, there *session, standby dbstate.Peer) error {
	theirs, err := c.gtids(ctx, "@@global.gtid_binlog_state")
	if err != nil {
		return err
	}
	return mysqlbase.Until(ctx, func() (bool, error) {
		switch skipped, pending, err := there.ownMissing(ctx, theirs, false); {
		case len(skipped) > 0:
			return true, fmt.Errorf("standby %s lost its own transactions up to %s in a crash; run solevip db rebuild there",
				standby.Node, skipped)
		case len(pending) > 0:
			return false, fmt.Errorf("standby %s hasn't applied %s yet", standby.Node, pending)
		default:
			return true, err
		}
	})
}
