package postgresql

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
)

// replicas identifies the replicas that are connected to a primary. It only reads.
type replicas struct {
	conns  *connections
	reads  *runner.Lane
	census runner.Cache[standbys.Census]

	mu     sync.Mutex
	expect dbstate.Expected
}

const (
	peerTime = 2 * time.Second        // limits one query of other nodes
	peerWait = 150 * time.Millisecond // is how long a check waits for it
)

// peerQuery asks other nodes in the background, so that a dead node doesn't delay a check.
func peerQuery(name string) runner.Query {
	return runner.Query{Name: name, Limit: peerTime, Wait: peerWait}
}

func (rs *replicas) setExpected(e dbstate.Expected) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.expect = e
}

// expected returns the members and the synchronous standby that the ledger named last.
func (rs *replicas) expected() dbstate.Expected {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.expect
}

// identify classifies the primary's replication connections. It takes a new census first if one
// is due.
func (rs *replicas) identify(ctx context.Context, f replstate.Facts) standbys.Connected {
	e, all, c := rs.expected(), standbys.Senders(f.Replicas), rs.census.Last()
	if e.Standby.Address.IsValid() && !slices.Contains(e.Members, e.Standby) {
		e.Members = append(slices.Clone(e.Members), e.Standby)
	}
	if last := c; len(e.Members) > 0 && !c.Covers(all) {
		c = rs.census.Get(ctx, rs.reads, peerQuery("census"), func(ctx context.Context) (standbys.Census, error) {
			return rs.takeCensus(ctx, last, all, e.Members), nil
		})
	}
	return c.Classify(all, f.Awaited(), e)
}

// current takes a new snapshot of a primary, and identifies its replicas.
func (rs *replicas) current(ctx context.Context) (replstate.Facts, standbys.Connected, error) {
	f, err := rs.conns.facts(ctx)
	if err != nil || f.Standby() {
		return f, standbys.Connected{}, cmp.Or(err, errors.New("the server is in recovery"))
	}
	return f, rs.identify(ctx, f), nil
}

// receivers asks all members at once about their WAL receivers, until the answers suffice.
func (rs *replicas) receivers(ctx context.Context, members []dbstate.Peer, suffice func([]standbys.Receiver) bool) ([]standbys.Receiver, error) {
	password, err := rs.conns.password(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, peerTime*3/4)
	defer cancel()
	out := make([]standbys.Receiver, len(members))
	answers, done := slices.Clone(out), make(chan int, len(members))
	for i, m := range members {
		go func() {
			there, err := rs.conns.takePeer(ctx, password, m)
			if answers[i].Known = errors.Is(err, syscall.ECONNREFUSED); err == nil {
				answers[i], _ = standbys.ReadReceiver(ctx, there)
				there.Close()
			}
			done <- i
		}()
	}
	for range members {
		i := <-done
		if out[i] = answers[i]; suffice(out) {
			time.AfterFunc(peerWait/10, cancel) // a member that is about to answer keeps its connection
		}
	}
	return out, nil
}

// takeCensus finds the origin of the connections that the last census gave to no member.
func (rs *replicas) takeCensus(ctx context.Context, last standbys.Census, all []standbys.Sender, members []dbstate.Peer) standbys.Census {
	heard, err := rs.receivers(ctx, members, func(heard []standbys.Receiver) bool { return last.Explains(all, members, heard) })
	if err != nil {
		return last
	}
	// A member that has reconnected meanwhile no longer reports its earlier connection.
	f, err := rs.conns.facts(ctx)
	if err != nil {
		return last
	}
	return last.Next(standbys.Remaining(all, standbys.Senders(f.Replicas)), members, heard)
}
