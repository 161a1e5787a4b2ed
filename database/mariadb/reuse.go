package mariadb

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/local"
)

// A new primary continues the sequence numbers where its own log ends. A former primary may have
// sent higher ones to a replica, before its log was truncated or its data were rebuilt. If it used
// them again, it would accept that replica's position, and the replica would skip all commits up to
// there.
//
// So a server that becomes the primary again leaves out many numbers. A replica with a position
// among them is refused, because it runs in strict mode.

const (
	// skippedNumbers is the least that a promotion leaves out.
	skippedNumbers = 1_000_000_000
	// numberNote is a file in the data directory with the number at which this server last began as
	// the primary. It stays through a rebuild, which may take the log back to before that.
	numberNote = "solevip.first-number"
	// emptyStatement is logged, changes no data, and waits for no table.
	emptyStatement = "FLUSH QUERY CACHE"
)

// skipUsedNumbers must come before the source is removed, and before the crash is forgotten. These
// show that the server's log may have gone back, so an interrupted promotion does it again.
func (ro *role) skipUsedNumbers(ctx context.Context, c *session, f facts) error {
	path := filepath.Join(ro.o.Data, numberNote)
	noted, unnoted := local.ReadNote(path)
	_, noCrash := os.Lstat(filepath.Join(ro.o.Data, crashNote))
	if f.writable() || f.replica == nil && !ro.replayer.isStoppedReplica(f) && noCrash != nil {
		return nil
	}
	row, err1 := c.Row(ctx, "SELECT @@global.server_id AS id, @@global.gtid_binlog_state AS state")
	logged, err2 := parsePosition(row["state"])
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	first, _ := strconv.ParseUint(string(noted), 10, 64)
	wrote := unnoted == nil
	for _, g := range append(logged, f.position()...) {
		if fmt.Sprint(g.domain) == f.set["gtid_domain_id"] {
			first, wrote = max(first, g.number), wrote || fmt.Sprint(g.server) == row["id"]
		}
	}
	if wrote {
		first = (first/skippedNumbers + 2) * skippedNumbers
	}
	if err := confine.WriteNote(path, []byte(fmt.Sprint(first))); err != nil {
		ro.o.Log.Warn("could not record the first GTID of this primary", "err", err)
	}
	if !wrote {
		return nil
	}
	if f.set["rpl_semi_sync_master_enabled"] == "ON" { // no replica is there yet, and no client's commit waits
		if err := ro.db.setSemiSync(ctx, false); err != nil {
			return err
		}
	}
	return ro.db.logAt(ctx, first)
}

// logAt logs a transaction with a sequence number, after which the server continues.
func (db *connections) logAt(ctx context.Context, number uint64) error {
	c, err := db.forWriting(ctx, db.host.Session)
	if err != nil {
		return err
	}
	defer c.Close()
	c.Discard() // it keeps that number
	return c.Do(ctx, "SET SESSION gtid_domain_id = @@global.gtid_domain_id",
		fmt.Sprint("SET SESSION gtid_seq_no = ", number), emptyStatement)
}

// checkReuse fails if this replica has a transaction whose GTID the primary has used again, as
// release 0.5.0 did. The replica then lacks the last transaction before a promotion, and its log
// has that number from another server.
func (re *replication) checkReuse(ctx context.Context, c *session, primary dbstate.Peer) error {
	// The position comes first, because a transaction is logged before it counts as applied.
	applied, err1 := c.gtids(ctx, "@@global.gtid_slave_pos")
	own, err2 := c.Row(ctx, "SELECT @@global.server_id AS id, @@global.gtid_binlog_state AS state")
	logged, err3 := parsePosition(own["state"])
	if err := cmp.Or(err1, err2, err3); err != nil {
		return err
	}
	var promoted position
	for _, text := range re.host.Expected().Promotions {
		at, _ := parsePosition(text)
		promoted = append(promoted, at...)
	}
	for _, last := range promoted.beyond(logged) {
		if !applied.hasNumberOf(last) {
			continue
		}
		rival, err := c.loggedWithNumber(ctx, last)
		if err != nil {
			return err
		}
		if rival == (gtid{}) || fmt.Sprint(rival.server) == own["id"] {
			continue
		}
		theirs, err := re.primaryState(ctx, c, primary)
		if err != nil {
			return err
		}
		if theirs.has(last) && theirs.has(rival) {
			return &database.Errant{Positions: rival.String(), Detail: "the primary has " + last.String() +
				" in its place, so this replica has errant transactions, and skips some of the primary's"}
		}
	}
	return nil
}

// loggedWithNumber returns the transaction in the log that has the domain and the number of
// another, or the zero value.
func (c *session) loggedWithNumber(ctx context.Context, like gtid) (found gtid, err error) {
	files, err1 := c.Rows(ctx, "SHOW BINARY LOGS")
	base, err2 := c.Row(ctx, "SELECT @@log_bin_basename AS path")
	if err := cmp.Or(err1, err2); err != nil {
		return found, err
	}
	for _, file := range slices.Backward(files) {
		row, err1 := c.Row(ctx, "SELECT BINLOG_GTID_POS(?, 4) AS at", file["log_name"])
		begins, err2 := parsePosition(row["at"])
		if err := cmp.Or(err1, err2); err != nil {
			return found, err
		}
		if !begins.hasNumberOf(like) {
			path := filepath.Join(filepath.Dir(base["path"]), file["log_name"])
			_, err := c.db.readRecent(ctx, path, func(g gtid) {
				if g.domain == like.domain && g.number == like.number {
					found = g
				}
			})
			return found, err
		}
	}
	return found, nil
}

// hasNumberOf reports whether a position has come as far as a transaction, whoever wrote it.
func (p position) hasNumberOf(like gtid) bool {
	return slices.ContainsFunc(p, func(g gtid) bool { return g.domain == like.domain && g.number >= like.number })
}
