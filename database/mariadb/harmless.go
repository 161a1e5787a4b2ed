package mariadb

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
)

// sqlThread starts a replica's applier, if necessary past harmless errant transactions.
type sqlThread struct {
	o *Options

	mu      sync.Mutex
	harmful string // the log's state when its last transactions were found to be harmful
}

// An errant transaction is harmless if it changed no data: an unconfirmed heartbeat, or ANALYZE
// TABLE on a replica. It has still taken the GTID number of the primary's next transaction, so
// strict mode stops the applier there. The applier is allowed past that one place, and the log
// stays as it is.

const (
	errOutOfOrder = "1950"
	stepTime      = 2 * time.Second
	// passedNote is a file in the data directory with the last harmless transaction of each server that
	// the applier went past. The log's state names them for ever, also when their file is gone.
	passedNote = "solevip.passed"
)

var errHarmful = errors.New("the binary log has errant transactions that may have changed data")

// harmlessTail fails with errHarmful unless the log has all the given transactions, and each errant
// one since the first is harmless. It returns where the log ends without them.
func (c *session) harmlessTail(ctx context.Context, which position, isErrant func(gtid) bool) (end position, err error) {
	files, err1 := c.Rows(ctx, "SHOW BINARY LOGS")
	base, err2 := c.Row(ctx, "SELECT @@log_bin_basename AS path")
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	for _, file := range slices.Backward(files) {
		name := file["log_name"]
		seen, err := c.harmlessIn(ctx, filepath.Join(filepath.Dir(base["path"]), name), isErrant)
		if err != nil {
			return nil, err
		}
		row, err := c.Row(ctx, "SELECT BINLOG_GTID_POS(?, 4) AS at", name)
		if err != nil {
			return nil, err
		}
		begins, _ := parsePosition(row["at"])
		which = slices.DeleteFunc(slices.Clone(which), func(g gtid) bool { return slices.Contains(seen, g) })
		end = slices.DeleteFunc(slices.Concat(end, seen, begins), isErrant).last()
		if len(which) == 0 && !slices.ContainsFunc(begins, isErrant) {
			return end, nil
		}
	}
	return nil, errHarmful
}

// harmlessIn checks the errant transactions of one file. It returns the last transaction of each
// domain and server, both of the errant ones and of the others.
func (c *session) harmlessIn(ctx context.Context, path string, isErrant func(gtid) bool) (position, error) {
	var errant, others position
	note := func(g gtid) {
		to := &others
		if isErrant(g) {
			to = &errant
		}
		*to = append(slices.DeleteFunc(*to, func(o gtid) bool { return o.domain == g.domain && o.server == g.server }), g)
	}
	var from int64
	log, err := logfile.Read(c.db.o.Data, path, func(_ logfile.Log, t logfile.Transaction) {
		if note(gtidOf(t)); from == 0 && len(errant) > 0 {
			from = t.Offset
		}
	})
	if err != nil || log.Encrypted { // only the server can read it
		from = 4
	} else if from == 0 {
		return others, nil
	}
	inErrant, harmless := false, true
	err = c.LogEvents(ctx, path, from, func(e map[string]string) bool {
		if g, is := gtidIn(e); is {
			note(g)
			inErrant = isErrant(g)
		}
		harmless = !inErrant || mysqlbase.IsHarmless(e["event_type"], e["info"])
		return harmless
	})
	if !harmless {
		return nil, errHarmful
	}
	return append(errant, others...), err
}

// gtidIn reads a Gtid event, which is shown like "BEGIN GTID 0-1-9 cid=4".
func gtidIn(event map[string]string) (gtid, bool) {
	_, after, _ := strings.Cut(event["info"], "GTID ")
	id, _, _ := strings.Cut(after, " ")
	if at, _ := parsePosition(id); event["event_type"] == "Gtid" && len(at) == 1 {
		return at[0], true
	}
	return gtid{}, false
}

// passed returns the harmless transactions that the applier went past, except at the log's end.
func (st *sqlThread) passed(end position) position {
	text, _ := local.ReadNote(filepath.Join(st.o.Data, passedNote))
	all, _ := parsePosition(string(text))
	return slices.DeleteFunc(all, func(g gtid) bool { return slices.Contains(end, g) })
}

func (st *sqlThread) notePassed(which position) error {
	return confine.WriteNote(filepath.Join(st.o.Data, passedNote),
		[]byte(append(st.passed(nil), which...).newest().String()))
}

// mayStepOver reports whether strict mode has stopped the applier, for a reason that may be harmless.
func (st *sqlThread) mayStepOver(f facts) bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	return f.replica.receives() && !f.replica.applies() && f.replica["last_sql_errno"] == errOutOfOrder && st.harmful != f.set["gtid_binlog_state"]
}

// stepOver lets an applier that strict mode has stopped go past harmless transactions.
func (st *sqlThread) stepOver(ctx context.Context, c *session, f facts) error {
	return st.stepOverWith(ctx, c, f, "START SLAVE SQL_THREAD")
}

// stepOverWith takes the statement that starts the applier.
func (st *sqlThread) stepOverWith(ctx context.Context, c *session, f facts, start string) error {
	logged, err1 := parsePosition(f.set["gtid_binlog_pos"])
	applied, err2 := parsePosition(f.set["gtid_slave_pos"])
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	isErrant := func(g gtid) bool { return !applied.reaches(position{g}) }
	which := slices.DeleteFunc(logged, func(g gtid) bool { return !isErrant(g) })
	err := errHarmful
	if len(which) > 0 {
		_, err = c.harmlessTail(ctx, which, isErrant)
	}
	if errors.Is(err, errHarmful) {
		st.mu.Lock()
		st.harmful = f.set["gtid_binlog_state"]
		st.mu.Unlock()
	}
	if err != nil {
		return err
	}
	if err := st.notePassed(which); err != nil {
		return err
	}
	st.o.Log.Info("resuming replication past errant transactions that changed no data", "last", which.String())
	return c.withoutStrictMode(ctx, func() error {
		if err := c.startApplier(ctx, start); err != nil {
			return err
		}
		_, err := c.nextApplied(ctx, f.set["gtid_slave_pos"])
		return err
	})
}

// nextApplied returns when the applier has gone on from a position, has stopped, or takes long.
func (c *session) nextApplied(ctx context.Context, from string) (f facts, err error) {
	until := time.Now().Add(stepTime)
	err = mysqlbase.Until(ctx, func() (bool, error) {
		f, err = c.facts(ctx)
		return err != nil || f.set["gtid_slave_pos"] != from || !f.replica.applies() || time.Now().After(until), err
	})
	return f, err
}

// withoutStrictMode suspends strict mode for a function. If it stays off, a check reports that, and
// fix restores it.
func (c *session) withoutStrictMode(ctx context.Context, do func() error) error {
	if err := c.Exec(ctx, "SET GLOBAL gtid_strict_mode = OFF"); err != nil {
		return err
	}
	return errors.Join(do(), c.Exec(ctx, "SET GLOBAL gtid_strict_mode = ON"))
}

// start leaves it to the applier to report errant transactions that aren't harmless.
func (st *sqlThread) start(ctx context.Context, c *session, f facts) error {
	if st.mayStepOver(f) {
		if err := st.stepOver(ctx, c, f); !errors.Is(err, errHarmful) {
			return err
		}
	}
	return c.startApplier(ctx, "START SLAVE SQL_THREAD")
}
