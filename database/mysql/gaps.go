package mysql

import (
	"context"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/problem"
)

// Some gaps leave no setting behind. They show only as a difference between two checks.

const (
	// gapShown is how long such a gap is reported. The keeper remembers it until the ledger knows.
	gapShown = 3 * time.Second
	// scanPerCheck is how many bytes of a replica's log one check reads.
	scanPerCheck = 32 << 20
	// listPerCheck is how long it has the server list an encrypted log instead.
	listPerCheck = 50 * time.Millisecond
)

// gaps remembers the last such gap, and how far a replica's own log was read.
type gaps struct {
	mu   sync.Mutex
	text string
	copy string // the data directory that has the gap
	at   time.Time

	scanning sync.Mutex // guards the rest
	scanned  string     // the copy whose log is read; "" while the server is no replica
	log      string     // its path
	offset   int64
	process  local.Process // that ran when it was last read
}

func (g *gaps) note(f facts, text string) {
	if text == "" {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.text, g.copy, g.at = text, f.copy, time.Now()
}

func (g *gaps) problems(f facts) []dbstate.Problem {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.copy != f.copy || time.Since(g.at) > gapShown {
		return nil
	}
	return []dbstate.Problem{{Code: problem.WritesLeftOut, Text: g.text, Remedy: "run solevip db rebuild on each affected replica", Breaks: true, Gap: true}}
}

// gapBetween describes writes that were left out between two checks, or returns "". The earlier
// check must have ended before the later one began.
func (c session) gapBetween(ctx context.Context, was, is facts) (string, error) {
	if was.process != is.process || was.set == nil {
		return "", nil
	}
	row, err := c.Row(ctx, "SELECT GTID_SUBSET(?, ?) AS kept, GTID_SUBSET(?, ?) AS logged",
		was.set["gtid_executed"], is.set["gtid_executed"], is.set["gtid_purged"], was.set["gtid_executed"]+","+is.own())
	unlogged := row["logged"] != "1" && is.on("log_replica_updates") && is.oldestLog != "" && is.oldestLog == was.oldestLog
	switch replica := was.isReplica() && is.isReplica(); {
	case err != nil:
		return "", err
	case row["kept"] != "1":
		return "the binary log and its GTIDs were reset, so replicas may skip transactions", nil
	case unlogged && !is.on("read_only"):
		return "data bypassed the binary log, as when a dump that sets gtid_purged is loaded", nil
	case unlogged && replica:
		return "transactions were marked as applied without being logged: gtid_purged has grown", nil
	case replica && is.counts[filterChanges] != was.counts[filterChanges] && len(was.filters)+len(is.filters) == 0:
		return "CHANGE REPLICATION FILTER was run, so the replica may have left transactions out", nil
	}
	return "", nil
}

// findSkipped continues to read a replica's own log, and reports a transaction skipped by hand. An
// applied transaction keeps the server_id of its origin; an empty substitute has this server's.
//
// A restart erases a filter that was set since the last check. A filtered transaction is logged as
// an empty one, so the rest of the previous process's log must contain none.
func (p *probe) findSkipped(ctx context.Context, f facts) string {
	g := &p.gaps
	if !g.scanning.TryLock() {
		return ""
	}
	defer g.scanning.Unlock()
	logs, _ := p.files.logs(f.set["log_bin_index"])
	i, restarted := slices.Index(logs, g.log), g.process != f.process
	g.process = f.process
	switch {
	case !f.isReplica() || len(logs) == 0:
		g.scanned = ""
		return ""
	case g.scanned != f.copy || i < 0:
		if end, err := endOf(f.log); err == nil {
			g.scanned, g.log, g.offset = f.copy, filepath.Join(filepath.Dir(logs[0]), end.file), int64(end.offset)
		}
		return ""
	}
	id, _ := strconv.ParseUint(f.set["server_id"], 10, 32)
	var found string
	until := time.Now().Add(listPerCheck)
	for _, log := range logs[i:] {
		if log != g.log {
			g.log, g.offset = log, int64(len(logMagic))
		}
		limit := g.offset + scanPerCheck
		var first, previous event // of the transaction, and of the log
		err := p.files.readAnyLog(ctx, p.host.Log, log, g.offset, until, func(e event) bool {
			if e.begins() {
				first = e
			}
			empty := previous.kind == beginEvent && previous.size > 0 && e.kind == queryEvent && e.harmless
			if previous = e; restarted && empty && first.kind == gtidEvent && first.origin() != f.set["server_uuid"] {
				found = "the primary's transaction " + first.gtid() + " was skipped before the server restarted, possibly by a replication filter"
			}
			if e.kind == gtidEvent && e.server == uint32(id) && e.origin() != f.set["server_uuid"] {
				found = "the primary's transaction " + e.gtid() + " was skipped by hand"
			}
			g.offset += e.size
			return g.offset < limit
		})
		if err != nil || g.offset >= limit {
			break
		}
	}
	return found
}

// skipLog makes [probe.findSkipped] continue at the end of the log.
func (g *gaps) skipLog() {
	g.scanning.Lock()
	defer g.scanning.Unlock()
	g.scanned = ""
}
