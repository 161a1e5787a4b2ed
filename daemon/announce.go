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

const (
	claimPause   = time.Second // how often foreign claims may have us announce: adverts can come by the thousand
	contestPause = time.Minute // how often the log says so, while it lasts
)

// contest answers an advert that did not make an active router yield: whoever sent it is active,
// too, or was until now, and may have told the neighbours that the addresses are there. It
// reports whether this is news.
func (g *group) contest(now time.Duration, from string, log *slog.Logger) (news bool) {
	if now < g.contestedAt+claimPause || g.bursts.BeganAfter(now-claimPause) {
		return false
	}
	g.contestedAt = now
	if news = now >= g.contestTold+contestPause; news {
		g.contestTold = now
		log.Warn("another router is active, too; repeating our announcements until it stops", "group", g.o.Name, "from", from)
	}
	g.bursts.Start(now)
	return news
}
