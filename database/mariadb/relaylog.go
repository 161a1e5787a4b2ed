package mariadb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// backlog is what a stopped replica has received and not applied. The server itself doesn't know
// that after a restart, so it is read from the relay log.
type backlog struct {
	own             uint32   // the server's id
	applied, logged position // gtid_slave_pos and gtid_binlog_state

	// first and last are the ends of the next run of transactions to apply. Parallel replication
	// may have applied later ones of another domain, so there may be several runs.
	first, last logfile.Received
	runEnded    bool

	end      position // of all runs
	unbroken []uint32 // the domains of which nothing is missing up to the current transaction
	stranded int      // transactions that can't be applied, because an earlier one is missing
}

func (b *backlog) isEmpty() bool { return b.first.Path == "" }

// isApplied also asks the binary log, because a crash may come between DDL and its position.
func (b *backlog) isApplied(g gtid) bool { return b.applied.reaches(position{g}) || b.logged.has(g) }

// add takes the relay log's next transaction.
func (b *backlog) add(t logfile.Received) {
	g := gtidOf(t.Transaction)
	applied := b.isApplied(g)
	if t.AfterBreak {
		b.unbroken = nil
	}
	if !slices.Contains(b.unbroken, g.domain) && (applied || b.isNext(g)) {
		b.unbroken = append(b.unbroken, g.domain)
	}
	b.runEnded = b.runEnded || !b.isEmpty() && (applied || t.AfterBreak)
	switch {
	case applied:
	case b.stranded > 0 || !slices.Contains(b.unbroken, g.domain) || g.server == b.own: // the applier skips its own
		b.stranded++
	default:
		b.end = append(b.end, g).last()
		if b.isEmpty() {
			b.first = t
		}
		if !b.runEnded {
			b.last = t
		}
	}
}

// isNext reports whether the server has, or will have, the number before that of a transaction.
func (b *backlog) isNext(g gtid) bool {
	return g.number == 1 || slices.ContainsFunc(slices.Concat(b.applied, b.logged, b.end), func(o gtid) bool {
		return o.domain == g.domain && o.number == g.number-1
	})
}

// positionFile is where a replica stores its place in the relay log.
const positionFile = "relay-log.info"

// isStoppedReplica also holds for a server that can't read its source's file after a power cut.
func (re *replayer) isStoppedReplica(f facts) bool {
	if f.replica != nil {
		return !f.replica.receives() && !f.replica.applies()
	}
	_, err1 := os.Lstat(filepath.Join(re.o.Data, sourceFile))
	_, err2 := os.Lstat(re.probe.relayIndex(f))
	return err1 == nil && err2 == nil
}

// backlog reads the relay log of a stopped replica.
func (re *replayer) backlog(ctx context.Context, f facts) (*backlog, error) {
	applied, err1 := parsePosition(f.set["gtid_slave_pos"])
	logged, err2 := parsePosition(f.set["gtid_binlog_state"])
	own, err3 := strconv.ParseUint(f.set["server_id"], 10, 32)
	paths, version, err4 := re.relayFiles(f)
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return nil, err
	}
	return re.whole.result(ctx, fmt.Sprint(version, own, applied, logged), func(ctx context.Context) (*backlog, error) {
		b := &backlog{own: uint32(own), applied: applied, logged: logged}
		return b, logfile.ReadRelay(ctx, re.o.Data, paths, re.lister(ctx), b.add)
	})
}

// lastReceived returns where the relay log of a stopped replica ends. It reads only the newest file
// in which a transaction begins.
func (re *replayer) lastReceived(ctx context.Context, f facts) (position, error) {
	paths, version, err := re.relayFiles(f)
	if err != nil {
		return nil, err
	}
	return re.end.result(ctx, version, func(ctx context.Context) (last position, err error) {
		err = logfile.ReadRelayEnd(ctx, re.o.Data, paths, re.lister(ctx), func(t logfile.Transaction) {
			last = append(slices.DeleteFunc(last, func(g gtid) bool { return g.domain == t.Domain }), gtidOf(t))
		})
		return last, err
	})
}

// relayFiles lists the relay log's files. The version changes with their contents.
func (re *replayer) relayFiles(f facts) (paths []string, version string, err error) {
	paths, err = logfile.Index(re.probe.relayIndex(f), re.o.Data)
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	version = fmt.Sprint(f.process, paths)
	if len(paths) > 0 {
		if newest, err := os.Stat(paths[len(paths)-1]); err == nil {
			version += fmt.Sprint(newest.Size(), newest.ModTime())
		}
	}
	return paths, version, err
}

// lister takes its own connection, because a scan outlasts its caller's.
func (re *replayer) lister(ctx context.Context) logfile.Lister {
	return func(path string, each func(logfile.Mark, logfile.Transaction)) error {
		return re.db.withSession(ctx, func(c *session) error { return c.listRelayLog(ctx, path, each) })
	}
}

// errUnreadableEvent is how SHOW RELAYLOG EVENTS ends at a torn event.
const errUnreadableEvent = 1220

// listRelayLog has the server decrypt a relay log. The rows aren't collected, because a log may
// have millions.
func (c *session) listRelayLog(ctx context.Context, path string, each func(logfile.Mark, logfile.Transaction)) error {
	rows, err := c.QueryContext(ctx, "SHOW RELAYLOG EVENTS IN "+mysqlbase.Quote(filepath.Base(path)))
	if err == nil {
		defer rows.Close()
		for rows.Next() {
			var offset int64
			var kind string
			var info, unused sql.NullString
			if err := rows.Scan(&unused, &offset, &kind, &unused, &unused, &info); err != nil {
				return err
			}
			g, _ := gtidIn(map[string]string{"event_type": kind, "info": info.String})
			t := logfile.Transaction{Offset: offset, Domain: g.domain, Server: g.server, Number: g.number}
			each(markOf(kind, info.String), t)
		}
		err = rows.Err()
	}
	if mysqlbase.Is(err, errUnreadableEvent) {
		return nil
	}
	return err
}

// markOf classifies a row of SHOW RELAYLOG EVENTS.
func markOf(kind, info string) logfile.Mark {
	switch {
	case kind == "Gtid" && strings.HasPrefix(info, "GTID "):
		return logfile.BeginStandalone
	case kind == "Gtid":
		return logfile.Begin
	case kind == "Xid", kind == "XA_prepare", kind == "Query" && (info == "COMMIT" || info == "ROLLBACK"):
		return logfile.Commit
	case kind == "Query", kind == "Query_compressed":
		return logfile.Statement
	case kind == "Rotate", kind == "Stop":
		return logfile.EndOfFile
	}
	return logfile.Other
}
