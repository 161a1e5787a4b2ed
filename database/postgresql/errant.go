package postgresql

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/database/postgresql/internal/waldump"
	"github.com/solevip/solevip/internal/private"
)

const systemQuery = "SELECT system_identifier AS id, pg_is_in_recovery() AS standby FROM pg_control_system()"

// awaitPromotion waits briefly, because the ledger names a primary just before its promotion. It
// returns the result of systemQuery.
func (c *session) awaitPromotion(ctx context.Context, primary dbstate.Peer) (system pgsql.Row, err error) {
	poll.Briefly(ctx, peerTime, func() (bool, error) {
		system, err = c.Row(ctx, systemQuery)
		return err != nil || system["standby"] == "f", nil
	})
	if err == nil && system["standby"] != "f" {
		err = fmt.Errorf("%s has not been promoted yet; solevip retries until it is", primary.Node)
	}
	return system, err
}

// reconcile makes the data able to follow the primary, or fails and leaves them as they are.
func (rw *rewinder) reconcile(ctx context.Context, primary dbstate.Peer) error {
	c, err := rw.conns.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	there, err := rw.conns.remote(ctx, c, primary)
	if err != nil {
		return err
	}
	defer there.Close()
	here, err := c.Row(ctx, systemQuery)
	if err != nil {
		return err
	}
	switch theirs, err := there.awaitPromotion(ctx, primary); {
	case err != nil:
		return err
	case theirs["id"] != here["id"]:
		return &database.Errant{Positions: "all", Detail: "the system identifier differs from the primary's, so this server needs a rebuild: solevip db rebuild"}
	}
	if err := c.pauseArchive(ctx); err != nil {
		return err
	}
	f, err := c.facts(ctx)
	if err == nil {
		err = rw.checkCanReplay(ctx, c, there, f)
	}
	if err != nil {
		return err
	}
	moves := rw.replicas.expected().MayBeDeposed(f.Follows(), primary) && !f.Delayed()
	if moves { // the previous primary may still send WAL, which the comparison would miss
		err = c.stopReceiver(ctx, f)
	}
	if err == nil {
		f, err = c.awaitReplay(ctx, func(f replstate.Facts) bool { return !moves || f.Disconnected() })
	}
	switch {
	case errors.Is(err, errRestoreHangs):
		if err := rw.process.restartWithoutArchive(ctx); err != nil {
			return err
		}
		return rw.reconcile(ctx, primary)
	case err != nil:
		return err
	}
	failpoint.Reach("postgresql.follow.replayed")
	l, err := rw.findLogs(ctx, c, there, f)
	if err != nil {
		return err
	}
	t, err := l.compare(ctx)
	purged := errors.Is(err, errPurged)
	if err != nil && !purged {
		return err
	}
	if t == nil || t.Known {
		if err := l.finishArchiving(ctx); err != nil {
			return err
		}
	}
	if t == nil {
		return err
	}
	if why := l.mayDiscard(ctx, t, f, rw.replicas.expected().Fork); why != nil {
		return l.describeErrant(ctx, t, why)
	}
	if purged {
		return l.saveForRebuild(ctx, t)
	}
	if err := l.saveErrant(ctx, t); err != nil {
		return err
	}
	failpoint.Reach("postgresql.rewind.commits-saved")
	return rw.rewind(ctx, l, primary)
}

// mayDiscard returns why errant transactions need an operator, or nil if they waited in vain for
// the standby that is now the primary. A client that cancelled such a wait still saw success, so
// they are saved before they are removed.
func (l logs) mayDiscard(ctx context.Context, t *waldump.Tail, f replstate.Facts, ledgerFork string) error {
	switch {
	case !t.Known:
		return errors.New("the WAL can't be matched with the primary's, so the point of divergence is unknown")
	case len(t.Commits) == 0:
		return nil
	case t.AfterRestart:
		return errors.New("the server was restarted after the timelines diverged, perhaps without solevip, and accepted writes")
	case f.Note.With != "":
		return l.waitedForPrimary(ctx, t, f)
	case l.tookOverAt(ctx, t.From, ledgerFork): // a standby doesn't know whom its source waited for
		return nil
	}
	return errors.New("the primary doesn't have these commits, and clients may have seen them succeed")
}

// waitedForPrimary returns why an old primary's note doesn't cover its errant transactions, or nil.
func (l logs) waitedForPrimary(ctx context.Context, t *waldump.Tail, f replstate.Facts) error {
	primary, err := l.primaryNote(ctx)
	if err != nil {
		return err
	}
	switch {
	case !strings.Contains(f.Settings["synchronous_standby_names"], f.Note.With):
		return errors.New("synchronous_standby_names was changed; if commits didn't wait for the synchronous standby, clients saw them succeed")
	case f.Note.With != primary.RunID && !l.tookOverAt(ctx, t.From, ""): // that standby may have handed over since
		return errors.New("the current primary was not the synchronous standby for these commits")
	case t.From < f.Note.Since:
		return errors.New("some were committed before synchronous replication began, so clients may have seen them succeed")
	}
	return nil
}

func (l logs) primaryNote(ctx context.Context) (n datadir.Note, err error) {
	r, err := l.there.Row(ctx, "SELECT convert_from(pg_read_binary_file('"+datadir.NoteFile+"'), 'UTF8') AS text")
	if err != nil {
		return n, err
	}
	err = json.Unmarshal([]byte(r["text"]), &n)
	return n, err
}

// saveErrant saves the commits that a rewind is about to remove.
func (l logs) saveErrant(ctx context.Context, t *waldump.Tail) error {
	log := l.pg.o.Log.With("from", t.From, "to", t.To)
	if len(t.Commits) == 0 {
		log.Info("rewinding to the primary's timeline; no client commit is removed")
		return nil
	}
	ctx, cancel := gauge.Patient(ctx)
	defer cancel()
	path, err := l.salvage().Save(ctx, t)
	if err != nil {
		return fmt.Errorf("the server has %d errant transactions, and isn't rewound until they can be saved beside the data directory: %w", len(t.Commits), err)
	}
	log.Warn("rewinding to the primary's timeline; this removes commits that never reached the new primary, and a copy was saved for review", "commits", len(t.Commits), "kept", path)
	l.recordRemoval(t)
	return nil
}

// recordRemoval lists the WAL that is about to be removed, for db extra.
func (l logs) recordRemoval(t *waldump.Tail) {
	local.AddRemoval(l.pg.o.Log, l.pg.o.Data, fmt.Sprintf("LSN %s to %s on timeline %d, with %s",
		t.From, t.To, l.own.History.At(t.To-1), database.DescribeErrant(len(t.Commits), nil)))
}

// saveForRebuild returns [errPurged] once the errant transactions of a server that is too old for a
// rewind are saved. A rebuild may then begin without an operator.
func (l logs) saveForRebuild(ctx context.Context, t *waldump.Tail) error {
	if len(t.Commits) > 0 && !l.pg.exchange().OnTrial {
		ctx, cancel := gauge.Patient(ctx)
		defer cancel()
		if _, err := l.salvage().Save(ctx, t); err != nil {
			return fmt.Errorf("the server needs a rebuild, and its %d errant transactions can't be saved: %w", len(t.Commits), err)
		}
		l.recordRemoval(t)
	}
	return errPurged
}

const errantRows = 20 // that db extra shows

// describeErrant returns the error that lists the errant transactions.
func (l logs) describeErrant(ctx context.Context, t *waldump.Tail, why error) error {
	if !t.Known {
		return &database.Errant{Positions: "up to " + t.To.String(), Detail: why.Error() + "; to replace the data with the primary's: solevip db rebuild"}
	}
	var rows, tables []string
	for row, err := range l.salvage().Rows(ctx, t) {
		if err != nil || len(rows) == errantRows {
			rows = append(rows, "... and more")
			break
		}
		if rows = append(rows, row.Line); row.Table != "" {
			tables = append(tables, row.Table)
		}
	}
	return &database.Errant{
		Positions: fmt.Sprintf("%s to %s", t.From, t.To), Detail: fmt.Sprintf("%v; %s", why, database.DescribeErrant(len(t.Commits), tables)),
		Rows: private.New(strings.Join(rows, "; ")),
	}
}

// forksFile lists the positions at which a synchronous standby was promoted, newest last. A ledger
// before version 6 forgets a position when the old primary is back, and a third member may return after that.
const (
	forksFile = "solevip.forks"
	mostForks = 32
)

// recordFork adds the ledger's failover position to that file, before a standby becomes
// synchronous.
func (r *replication) recordFork() {
	text, _ := r.pg.data().Read(forksFile)
	forks, fork := strings.Fields(string(text)), r.replicas.expected().Fork
	if fork == "" || slices.Contains(forks, fork) {
		return
	}
	forks = append(forks[max(0, len(forks)+1-mostForks):], fork)
	if err := r.pg.data().Write(forksFile, strings.Join(forks, "\n")+"\n"); err != nil {
		r.pg.o.Log.Warn("failover LSN not recorded; a third member may need a rebuild", "err", err)
	}
}

// recordPassedFork is recordFork for a standby, which may be the primary when the old one returns. It
// must have WAL beyond the fork, or db accept-loss could start another timeline at the same position.
func (r *replication) recordPassedFork(ctx context.Context, c *session) {
	if fork, err := wal.ParseLSN(r.replicas.expected().Fork); err == nil && r.replicas.expected().Unfenced {
		poll.Briefly(ctx, catchUpTime, func() (bool, error) {
			at, err := c.position(ctx, "pg_last_wal_receive_lsn()")
			if at > fork {
				r.recordFork()
			}
			return err != nil || at > fork, nil
		})
	}
}

// tookOverAt reports whether the primary's WAL forked at a position because the synchronous standby
// took over. That standby acknowledged no commit after the position.
func (l logs) tookOverAt(ctx context.Context, at wal.LSN, ledgerFork string) bool {
	if at.In(ledgerFork) || at.In(l.promotions...) {
		return true
	}
	r, _ := l.there.Row(ctx, "SELECT convert_from(pg_read_binary_file('"+forksFile+"', 0, 4096, true), 'UTF8') AS text")
	return at.In(strings.Fields(r["text"])...)
}
