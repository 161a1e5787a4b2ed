package poll

import "time"

// Near is the most that a standby may lag when commits begin to wait for it.
const Near = time.Second

// Approach follows a standby that catches up in rounds, each of which fetches what was written during
// the previous one. Clients pause once for about the length of the next round.
type Approach struct{ rounds int }

// Close reports whether a round was too short for clients to notice, or as short as this link allows.
func (a *Approach) Close(round time.Duration) bool {
	if round <= Near {
		a.rounds++
	}
	return round <= Near/10 || a.rounds > 3
}
