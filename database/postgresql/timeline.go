package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/database/postgresql/internal/waldump"
)

// A promotion takes the first timeline number that its server doesn't know. So after db
// accept-loss, two timelines may have the same number, and even begin at the same position. A
// standby on the lost one connects by itself if its source becomes the primary again. It then
// streams, and overwrites its last segment with the other timeline's WAL, so its own WAL no longer
// shows the difference.
//
// Each standby therefore keeps a copy of its timeline's first record, which has the time of the
// promotion.

const (
	// markFile has a timeline, the position at which it begins, and its first bytes in hex.
	markFile = "solevip.timeline"
	// markSize covers the header of a segment's first page, and that of a record with its checksum.
	markSize = 64
)

// markTimeline records the beginning of the primary's timeline, for a standby that was compared.
func (c *session) markTimeline(ctx context.Context, there *session) error {
	history, err1 := there.history(ctx)
	r, err2 := there.Row(ctx, `SELECT pg_current_wal_flush_lsn() AS at,
		pg_size_bytes(current_setting('wal_segment_size')) AS size`)
	flushed, err3 := wal.ParseLSN(r["at"])
	size, err4 := strconv.ParseUint(r["size"], 10, 64)
	if err := cmp.Or(err1, err2, err3, err4); err != nil || len(history) < 2 {
		return err
	}
	last, segment := history[len(history)-1], wal.LSN(size)
	end := min(last.Begin+markSize, flushed, last.Begin.SegmentStart(segment)+segment)
	bytes, err := there.readWAL(ctx, history, segment, last.Begin, end)
	text := fmt.Sprintf("%d %d %s\n", last.Timeline, last.Begin, bytes)
	if old, _ := c.pg.data().Read(markFile); err != nil || bytes == "" || string(old) == text {
		return err
	}
	return c.pg.data().Write(markFile, text)
}

// timelineMark returns timeline 0 if there is no mark.
func (pg *instance) timelineMark() (timeline wal.Timeline, begin wal.LSN, bytes string) {
	text, _ := pg.data().Read(markFile)
	if _, err := fmt.Sscanf(string(text), "%d %d %s", &timeline, &begin, &bytes); err != nil {
		return 0, 0, ""
	}
	return timeline, begin, bytes
}

// onNamesake reports whether this server has WAL of a timeline that only shares its number and its
// beginning with one of the primary's.
func (l logs) onNamesake(ctx context.Context) (bool, error) {
	timeline, begin, own := l.pg.timelineMark()
	isMarked := func(s wal.Span) bool { return s.Timeline == timeline && s.Begin == begin }
	if !slices.ContainsFunc(l.own.History, isMarked) || !slices.ContainsFunc(l.theirs, isMarked) {
		return false, nil
	}
	end := min(begin+wal.LSN(len(own)/2), l.theirs[slices.IndexFunc(l.theirs, isMarked)].End, l.own.End)
	if end <= begin {
		return false, nil
	}
	theirs, err := l.there.readWAL(ctx, l.theirs, l.own.SegmentSize, begin, end)
	return !strings.HasPrefix(own, theirs), err // nothing is known if the primary has removed the segment
}

// checkCanReplay fails for a standby that may have received WAL of another timeline with the number
// of its own. Its replay never gets past that, so the comparison must not wait for it.
func (rw *rewinder) checkCanReplay(ctx context.Context, c, there *session, f replstate.Facts) error {
	at, _ := wal.ParseLSN(f.Server["at"])
	if received, _ := wal.ParseLSN(f.Server["received"]); received <= at {
		return nil
	}
	l, err := rw.findLogs(ctx, c, there, f)
	if err != nil {
		return err
	}
	own := l.own.History.At(at)
	i := slices.IndexFunc(l.theirs, func(s wal.Span) bool { return s.Timeline == own })
	fork := l.own.History.Fork(l.theirs)
	beganElsewhere := i > 0 && fork < at && fork <= l.theirs[i].Begin
	if namesake, err := l.onNamesake(ctx); err != nil || !namesake && !beganElsewhere {
		return err
	}
	why := fmt.Errorf("the primary's timeline %d is not the one that this server has replayed", own)
	return l.describeErrant(ctx, &waldump.Tail{To: at}, why)
}

// sharesHistory compares a standby whose receiver is connected, without waiting for its replay. A
// receiver also counts as streaming just before the primary refuses it.
func (rw *rewinder) sharesHistory(ctx context.Context, primary dbstate.Peer) (bool, error) {
	c, err := rw.conns.session(ctx)
	if err != nil {
		return false, err
	}
	defer c.Close()
	there, err := rw.conns.remote(ctx, c, primary)
	if err != nil {
		return false, err
	}
	defer there.Close()
	_, err1 := there.awaitPromotion(ctx, primary)
	f, err2 := c.facts(ctx)
	if err := errors.Join(err1, err2); err != nil {
		return false, err
	}
	l, err := rw.findLogs(ctx, c, there, f)
	if err != nil || l.own.History.Fork(l.theirs) < l.own.End {
		return false, err
	}
	namesake, err := l.onNamesake(ctx)
	return !namesake, err
}
