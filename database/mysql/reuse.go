package mysql

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/local"
)

// A server whose log is truncated gets a new UUID, so that it uses no GTID twice. But release 0.5.0
// kept the UUID, and a snapshot of a disk brings an old one back. A replica with the first
// transactions of such GTIDs skips the second ones, and then has the same GTIDs as the primary.
//
// The order in its log still shows that. A true copy gets all transactions from before a promotion
// before it gets any later one.

// orderNote is a file in the data directory with the position of the last promotion up to which the
// order is known to be right.
const orderNote = "solevip-ordered"

// noteOrdered is for a replica that was compared, and now receives from the primary.
func (d dataDir) noteOrdered(promotions []string) {
	path := filepath.Join(d.o.Data, orderNote)
	if noted, _ := local.ReadNote(path); len(promotions) > 0 && string(noted) != promotions[0] {
		if err := confine.WriteNote(path, []byte(promotions[0])); err != nil {
			d.o.Log.Debug("the comparison with the primary is not recorded, and will be repeated", "err", err)
		}
	}
}

// uncheckedPromotions leaves out the promotions that this server has passed in order, or before it
// was the primary itself. It also leaves out those of another history, as after a reset of the
// GTIDs.
func (d dataDir) uncheckedPromotions(ctx context.Context, c session, all []string, theirs string) ([]string, error) {
	ordered, _ := local.ReadNote(filepath.Join(d.o.Data, orderNote))
	promotedAt, _ := local.ReadNote(filepath.Join(d.o.Data, promotedNote))
	for i, promoted := range all {
		unchecked, err1 := c.lacking(ctx, promoted, string(ordered), string(promotedAt))
		foreign, err2 := c.lacking(ctx, promoted, theirs)
		if err := cmp.Or(err1, err2); err != nil || unchecked == "" || foreign != "" {
			return all[:i], err
		}
	}
	return all, nil
}

// reusable returns the part of a set that is from after a promotion, and from another server that
// had written before it. No other server can have used a number twice.
func (c session) reusable(ctx context.Context, f facts, set, promoted string) (string, error) {
	later, err := c.lacking(ctx, set, promoted)
	return strings.Join(slices.DeleteFunc(strings.Split(later, ","), func(part string) bool {
		uuid, _, _ := strings.Cut(part, ":")
		return uuid == f.set["server_uuid"] || partOf(promoted, uuid) == ""
	}), ","), err
}

// findReused returns the executed transactions whose GTIDs stand for others on the primary.
func (r *replication) findReused(ctx context.Context, c session, f facts, promotions []string) (string, error) {
	for _, promoted := range slices.Backward(promotions) {
		early, err := r.appliedEarly(ctx, c, f, promoted)
		if err != nil {
			return "", err
		}
		if early == "" {
			continue
		}
		// The last heartbeat of a former primary may come early, and is not truncated.
		if harmless, err := r.errant.harmless(ctx, c, comparison{copy: f.copy, errant: early}); !harmless {
			return early, err
		}
	}
	return "", nil
}

// appliedEarly returns the reusable transactions that were applied while one from before the
// promotion was missing.
func (r *replication) appliedEarly(ctx context.Context, c session, f facts, promoted string) (string, error) {
	executed, err1 := c.executed(ctx)
	later, err2 := c.reusable(ctx, f, executed, promoted)
	lacks, err3 := c.lacking(ctx, promoted, executed)
	if err := cmp.Or(err1, err2, err3); err != nil || later == "" || lacks != "" {
		return later, err
	}
	if r.order.copy != f.copy || r.order.promoted != promoted {
		search, err := c.beginOrderSearch(ctx, promoted)
		if err != nil {
			return "", err
		}
		search.copy = f.copy
		r.order = search
	}
	s := &r.order
	if s.left > 0 {
		err := r.files.readLog(s.log, s.offset, func(e event) bool { return s.add(e) && ctx.Err() == nil })
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return "", fmt.Errorf("read the order of transactions in %s: %w", s.log, err)
		}
	}
	if s.left > 0 { // the log is encrypted, and such logs aren't truncated
		return "", nil
	}
	return c.reusable(ctx, f, s.earlier+","+s.others.String(), promoted)
}

// orderSearch reads the one log in which a replica got the last transaction from before a
// promotion. If its time runs out, the next Follow continues it. The zero value has found nothing.
type orderSearch struct {
	copy, promoted string
	log            string // its path
	offset         int64
	earlier        string  // the transactions of all earlier logs
	wanted         gtidSet // the promotion's transactions in this log
	left           uint64  // how many of them are still to come
	others         gtidSet // the transactions that came before or between them
}

// beginOrderSearch leaves nothing to search if the log is purged, or says nothing about the order.
func (c session) beginOrderSearch(ctx context.Context, promoted string) (orderSearch, error) {
	s := orderSearch{promoted: promoted, offset: int64(len(logMagic))}
	row, err := c.Row(ctx, `SELECT GTID_SUBTRACT(?, @@global.gtid_purged) AS logged,
		@@replica_preserve_commit_order OR @@replica_parallel_workers < 2 AS ordered`, promoted)
	if err != nil || row["logged"] == "" || row["ordered"] != "1" {
		return s, err
	}
	var wanted string
	logs, err := c.logsBackTo(ctx, func(earlier string) (_ bool, err error) {
		s.earlier = earlier
		wanted, err = c.lacking(ctx, row["logged"], earlier)
		return wanted != "", err
	})
	if s.wanted, _ = parseSet(wanted); len(s.wanted) == 0 {
		return orderSearch{promoted: promoted}, err
	}
	s.log, s.left = logs[0], s.wanted.size()
	return s, err
}

// add takes the next event, and reports whether more are needed.
func (s *orderSearch) add(e event) bool {
	s.offset += e.size
	switch last := len(s.others) - 1; {
	case e.kind != gtidEvent:
	case s.wanted.has(e.uuid, e.number):
		s.left--
	case last >= 0 && s.others[last].uuid == e.uuid && s.others[last].last+1 == e.number:
		s.others[last].last++
	default:
		s.others = append(s.others, interval{e.uuid, e.number, e.number})
	}
	return s.left > 0
}
