package daemon

import (
	"log/slog"
	"time"
)

// Announce is how neighbours learn where the addresses are.
type Announce struct {
	Repeat        int           // announcements in a burst
	Interval      time.Duration // between them; 0: all at once
	Delay         time.Duration // from the first burst to a second; 0: there is none
	Refresh       time.Duration // between later bursts; 0: there are none
	RefreshRepeat int           // announcements in each of these
}

// bursts is when a group's neighbours are told: a burst, a second one for those who missed the first
// (a switch port that still learnt, a queue that was full), and then refreshes for as long as the addresses are up.
type bursts struct {
	o      Announce
	at     time.Duration // of the next announcement; never: there is none
	left   int           // announcements that this burst still has
	second bool          // the second burst is still to come
	began  time.Duration // of this burst
}

func newBursts(o Announce) bursts {
	o.Repeat, o.RefreshRepeat = max(o.Repeat, 1), max(o.RefreshRepeat, 1)
	return bursts{o: o, at: never}
}

// begin starts from the first burst, which the loop sends as soon as it looks at the time.
func (b *bursts) begin(now time.Duration) {
	b.at, b.left, b.second, b.began = now, b.o.Repeat, b.o.Delay > 0, now
}

// resume goes on with refreshes, unless it is at work: the neighbours know.
func (b *bursts) resume(now time.Duration) {
	if b.at == never && b.o.Refresh > 0 {
		b.at, b.left, b.second = now+b.o.Refresh, 0, false
	}
}

// fresh reports whether a burst began a moment ago: whoever was active until then is heard once more.
func (b *bursts) fresh(now time.Duration) bool { return b.at != never && now < b.began+claimPause }

// end stops all.
func (b *bursts) end() { b.at = never }

// next says how often to announce now, and sets when to ask again.
func (b *bursts) next(now time.Duration) int {
	if b.left == 0 {
		b.left, b.began = b.o.RefreshRepeat, now
		if b.second {
			b.left, b.second = b.o.Repeat, false
		}
	}
	n := 1
	if b.o.Interval == 0 {
		n = b.left
	}
	b.left -= n
	switch {
	case b.left > 0:
		b.at = now + b.o.Interval
	case b.second:
		b.at = max(b.began+b.o.Delay, now+b.o.Interval)
	case b.o.Refresh > 0:
		b.at = max(b.began+b.o.Refresh, now+b.o.Interval)
	default:
		b.at = never
	}
	return n
}

const (
	claimPause   = time.Second // how often foreign claims may have us announce: adverts can come by the thousand
	contestPause = time.Minute // how often the log says so, while it lasts
)

// contest answers an advert that did not make an active router yield: whoever sent it is active,
// too, or was until now, and may have told the neighbours that the addresses are there. It
// reports whether this is news.
func (g *group) contest(now time.Duration, from string, log *slog.Logger) (news bool) {
	if now < g.contestedAt+claimPause || g.bursts.fresh(now) {
		return false
	}
	g.contestedAt = now
	if news = now >= g.contestTold+contestPause; news {
		g.contestTold = now
		log.Warn("another router is active, too; repeating our announcements until it stops", "group", g.o.Name, "from", from)
	}
	g.bursts.begin(now)
	return news
}
