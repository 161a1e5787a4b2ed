package verify

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
)

// When is a mismatch a difference?
//
// A round reads both servers. Each round but the first waits until the replica has applied all that the
// previous one saw on the primary. A bucket is cleared as soon as the replica shows a sum that the primary
// shows in the same round or a neighbouring one. It differs if both of these hold:
//
//  1. The replica's sum has stayed the same for [provingRounds]. Clients may flip a row back and forth,
//     so that the replica happens to be read in a state in which the primary never is. With random
//     pauses, the chance of that is at most 1 in 4 for each round.
//  2. Meanwhile the primary has committed a heartbeat that it began afterwards. A replica applies a
//     commit that still waits for the standby, and is then ahead of what the primary's clients see.
const (
	provingRounds = 20
	// The first heartbeat after a mark may have been logged before it.
	provingHeartbeats = 2

	// quickRounds have no pause, because most mismatches end within them.
	quickRounds = 3
	// roundPause is the mean pause before the others. They then take about as long as the heartbeats.
	roundPause = 100 * time.Millisecond
	// heartbeatLimit is how long the rounds go on while no heartbeat is committed.
	heartbeatLimit = 30 * time.Second
	// screeningRounds is the most that are spent on narrowing the suspects down.
	screeningRounds = 12
)

var errNoHeartbeat = errors.New("the primary commits no heartbeat, so a mismatch may only be a commit that waits")

// trial is some subjects, such as pieces of tables, that are read until they match or provably differ.
type trial struct {
	read     func(ctx context.Context, subjects []int) (primary, replica []Sums, err error)
	subjects []subject
	rounds   int
}

// subject is one of them.
type subject struct {
	primary, replica Sums // of the last round
	// suspects are the buckets that have never matched. It is nil before the first complete reading.
	suspects map[uint32]suspect
	skip     Skip
}

// suspect is a bucket since its sum on the replica last changed.
type suspect struct {
	rounds         int
	firstHeartbeat uint64
	proved         bool
}

func newTrial(subjects int, read func(context.Context, []int) (primary, replica []Sums, err error)) *trial {
	return &trial{read: read, subjects: make([]subject, subjects)}
}

// isOpen reports whether another round could change what is known of the subject.
func (s *subject) isOpen() bool {
	for _, suspect := range s.suspects {
		if !suspect.proved {
			return s.skip == ""
		}
	}
	return s.suspects == nil && s.skip == ""
}

func (s *subject) listSuspects() []uint32 { return slices.Sorted(maps.Keys(s.suspects)) }

func (s *subject) listProved() []uint32 {
	return slices.DeleteFunc(s.listSuspects(), func(bucket uint32) bool { return !s.suspects[bucket].proved })
}

// record takes a round's readings. The heartbeat was visible on the primary before them.
func (s *subject) record(primary, replica Sums, heartbeat uint64) {
	if s.skip = cmp.Or(primary.Skip, replica.Skip); s.skip != "" {
		s.suspects = nil
		return
	}
	for bucket, was := range s.suspects {
		ours, theirs, theirsBefore := primary.Buckets[bucket], replica.Buckets[bucket], s.replica.Buckets[bucket]
		switch {
		case theirs == ours || theirs == s.primary.Buckets[bucket] || theirsBefore == ours:
			delete(s.suspects, bucket)
		case theirs != theirsBefore || heartbeat == 0:
			s.suspects[bucket] = suspect{}
		default:
			s.suspects[bucket] = was.advance(heartbeat)
		}
	}
	if s.suspects == nil {
		s.suspects = findMismatches(primary, replica)
	}
	s.primary, s.replica = primary, replica
}

func (s suspect) advance(heartbeat uint64) suspect {
	s.rounds, s.firstHeartbeat = s.rounds+1, cmp.Or(s.firstHeartbeat, heartbeat)
	s.proved = s.rounds >= provingRounds && heartbeat >= s.firstHeartbeat+provingHeartbeats
	return s
}

func findMismatches(primary, replica Sums) map[uint32]suspect {
	found := map[uint32]suspect{}
	for _, side := range []Sums{primary, replica} {
		for bucket := range side.Buckets {
			if primary.Buckets[bucket] != replica.Buckets[bucket] {
				found[bucket] = suspect{}
			}
		}
	}
	return found
}

func (t *trial) listOpen() (open []int) {
	for i := range t.subjects {
		if t.subjects[i].isOpen() {
			open = append(open, i)
		}
	}
	return open
}

func (t *trial) countSuspects() (n int) {
	for _, s := range t.subjects {
		n += len(s.suspects)
	}
	return n
}

// playRound reads the open subjects once, and returns the heartbeat from before. A subject
// that is locked in the first round is read again.
func (c *comparison) playRound(ctx context.Context, t *trial) (heartbeat uint64, err error) {
	if t.rounds >= quickRounds {
		sleep.For(ctx, rand.N(2*roundPause))
	}
	var mark Mark
	if t.rounds++; t.rounds > 1 {
		if mark, err = c.catchUp(ctx); err != nil {
			return 0, err
		}
	}
	open := t.listOpen()
	primary, replica, err := t.read(ctx, open)
	if err != nil {
		return 0, err
	}
	for j, i := range open {
		s := &t.subjects[i]
		if s.record(primary[j], replica[j], mark.Heartbeat); s.skip == Locked && t.rounds == 1 {
			s.skip = ""
		}
	}
	return mark.Heartbeat, nil
}

// screen plays rounds for as long as they clear something. The suspects that are left prove nothing.
func (c *comparison) screen(ctx context.Context, t *trial) error {
	for before := -1; len(t.listOpen()) > 0 && t.rounds < screeningRounds; {
		if _, err := c.playRound(ctx, t); err != nil {
			return err
		}
		left := t.countSuspects()
		if left == before {
			break
		}
		before = left
	}
	return nil
}

// prove plays rounds until each subject matches, differs or is skipped.
func (c *comparison) prove(ctx context.Context, t *trial) error {
	var newest uint64
	heartbeats, heartbeatAt := 0, time.Now()
	for len(t.listOpen()) > 0 && (t.rounds < 3*provingRounds || heartbeats <= 2*provingHeartbeats) {
		heartbeat, err := c.playRound(ctx, t)
		switch {
		case err != nil:
			return err
		case heartbeat > newest:
			newest, heartbeats, heartbeatAt = heartbeat, heartbeats+1, time.Now()
		case t.rounds > provingRounds && time.Since(heartbeatAt) > heartbeatLimit:
			return errNoHeartbeat
		}
	}
	for _, i := range t.listOpen() {
		t.subjects[i].skip = Changing
	}
	return nil
}
