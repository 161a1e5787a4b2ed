package remote

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/rejection"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/internal/problem"
)

// post is one arbiter, as this node sees it.
type post struct {
	address string
	link    *wire.Link
	wake    chan struct{} // a token ends the pause before a dial

	unreached atomic.Bool // the last dial got no connection, still waits for one, or that one was broken

	mu        sync.Mutex
	name      string        // as its certificate has it, "" before it was reached
	heartbeat time.Duration // of the arbiters' ledger
	greeted   bool          // a connection was made since why, which is then out of date
	beacon    wire.Beacon   // the last that came
	heard     time.Time     // when it came; zero when the connection is lost
	why       error         // the last attempt failed; nil while it is heard, and before the first
	refusal   error         // why is a refusal, or was one at the attempt before
	conn      net.Conn      // the newest one, or nil
	certEnd   cert.End      // of the certificate that it presented last
	ignored   time.Time     // when the last request was sent that it didn't answer in time
	voted     time.Time     // when it was last seen to be heard, and to know a leader
}

// firstHeartbeat is assumed until an arbiter has told its own: the longest that there is.
const firstHeartbeat = 500 * time.Millisecond

func (p *post) heartbeatOrDefault() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.heartbeat > 0 {
		return p.heartbeat
	}
	return firstHeartbeat
}

// view is a copy of what is known of the arbiter.
type view struct {
	name      string
	why       problem.Problem // it isn't lit
	refuses   bool            // it answers, and refuses this node or is refused by it
	heartbeat time.Duration
	beacon    wire.Beacon
	lit       bool
	litFor    time.Duration // unless it is heard again
	seated    bool          // it was lit and knew a leader within seatTime
}

// seatTime is how long an arbiter keeps its seat. That outlasts an election, or a busy moment.
const seatTime = 4 * time.Second

func (p *post) view() view {
	p.mu.Lock()
	defer p.mu.Unlock()
	v := view{name: p.name, why: problem.Problem{Code: problem.ArbiterUnreachable, What: "no answer"}, heartbeat: p.heartbeat, beacon: p.beacon}
	heard, _ := p.link.Heard()
	silent := time.Since(heard)
	v.litFor = p.heartbeat + 2*p.beacon.Every - silent
	v.lit = !p.heard.IsZero() && v.litFor > 0 && heard.After(p.ignored)
	if v.lit && !p.beacon.Stalled && (p.beacon.Leads || p.beacon.Leader != "") {
		p.voted = time.Now()
	}
	v.seated = !p.voted.IsZero() && time.Since(p.voted) < seatTime+2*p.beacon.Every
	if p.why != nil && !p.greeted {
		v.why = wire.Explain(p.why)
	}
	if v.refuses = !v.lit && p.refusal != nil; v.refuses {
		v.why = wire.Explain(p.refusal)
	}
	return v
}

// isRefusal reports whether an arbiter has answered, and no retry will make it serve this node.
func isRefusal(err error) bool {
	return rejection.Is(err) || errors.Is(err, ErrOtherLedger) || wire.Refused(err)
}

// An arbiter that is silent for a heartbeat is asked nothing, but the connection is kept a good while
// longer: where many nodes connect anew because an arbiter is busy, it's busy with that. For the same
// reason they try less and less often, unless the arbiter has few guests and served the last connection.
const (
	leastPatience = 2 * time.Second
	longestPause  = 5 * time.Second
)

// patience is how long a connection may be silent before it's given up.
func (p *post) patience() time.Duration {
	return max(leastPatience, 4*p.heartbeatOrDefault()) + 2*p.view().beacon.Every
}

// expect finds an arbiter silent when nothing follows a request for a while. Where beacons are rare,
// that is how a node learns in time to ask another one. It waits as long as it can afford to: the
// arbiter may be overloaded, and asking it through the others would add to that.
func (l *Ledger) expect(p *post, limit time.Duration) (answered func() bool) {
	v, sent := p.view(), time.Now()
	if v.beacon.Every == 0 {
		return func() bool { return true }
	}
	return time.AfterFunc(max(limit, v.heartbeat), func() {
		p.mu.Lock()
		p.ignored = sent
		p.mu.Unlock()
		l.choose()
	}).Stop
}

// attend listens to an arbiter until the ledger is closed.
func (l *Ledger) attend(ctx context.Context, p *post) {
	b := p.heartbeatOrDefault() / 2
	for ctx.Err() == nil {
		begun := time.Now()
		err := p.link.Stream(ctx, wire.AskWatch, func(raw json.RawMessage, r *arbiter.Record) error { return l.heard(p, raw, r) })
		p.mu.Lock()
		served, crowded := !p.heard.IsZero(), p.beacon.Every > 0
		first := served || p.why == nil
		if isRefusal(err) {
			p.refusal = err
		} else if !isRefusal(p.why) { // a reset connection can hide one TLS alert
			p.refusal = nil
		}
		p.heard, p.why, p.greeted = time.Time{}, err, false
		p.mu.Unlock()
		if last, _ := p.link.Heard(); served && time.Since(last) < leastPatience {
			p.unreached.Store(true) // a connection that worked was broken, which is no sign of a busy arbiter
		}
		l.choose()
		if first && ctx.Err() == nil {
			l.o.Log.Info("lost the connection to an arbiter", "address", p.address, "err", err)
		}
		if served && !crowded || time.Since(begun) > 2*longestPause {
			b = p.heartbeatOrDefault() / 2
		}
		wire.Pause(ctx, p.wake, b/2+rand.N(b/2)) // not all nodes of all clusters at once
		b = min(2*b, longestPause)
	}
}

// heard takes a beacon, and the newest record if there is a newer one.
func (l *Ledger) heard(p *post, raw json.RawMessage, r *arbiter.Record) error {
	if len(raw) == 0 { // a record between two beacons
		l.feed.Agreed(*r)
		return nil
	}
	var b wire.Beacon
	if err := json.Unmarshal(raw, &b); err != nil {
		return err
	}
	if b.Ledger == "" {
		return errors.New("the arbiter has not joined a Raft cluster yet")
	}
	if err := l.sameLedger(b.Ledger); err != nil {
		return err
	}
	if r != nil {
		l.feed.Agreed(*r)
	}
	p.mu.Lock()
	p.beacon, p.heard, p.why, p.refusal = b, time.Now(), nil, nil
	p.mu.Unlock()
	l.choose()
	return nil
}

// dial opens a stream to an arbiter and proves who is at both ends.
func (l *Ledger) dial(ctx context.Context, p *post) (_ net.Conn, err error) {
	ctx, cancel := context.WithTimeout(ctx, wire.GreetLimit)
	defer cancel()
	p.unreached.Store(true)
	raw, err := l.o.Dial(ctx, p.address)
	if err != nil {
		return nil, &wire.ConnectError{Peer: "arbiter " + p.address, Err: err}
	}
	p.unreached.Store(false)
	select {
	case <-p.wake:
	default:
	}
	c, open := l.conns.Add(raw)
	if !open {
		return nil, &wire.ConnectError{Peer: "arbiter " + p.address, Err: net.ErrClosed}
	}
	stop := context.AfterFunc(ctx, func() { c.Close() })
	defer func() {
		if !stop() && err == nil {
			err = context.Cause(ctx)
		}
		if err != nil {
			c.Close()
			err = &wire.ConnectError{Peer: "arbiter " + p.address, Err: l.o.TLS.Explain(err)}
		}
	}()
	conf := l.o.TLS.ClientForHosts()
	verify := conf.VerifyConnection
	conf.VerifyConnection = func(s tls.ConnectionState) error { return rejection.Of(verify(s)) }
	tc := tls.Client(raw, conf)
	if err := tc.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	name, err := l.o.TLS.Host(tc.ConnectionState())
	if err != nil {
		return nil, err
	}
	c.Conn = tc
	w, err := l.greet(c)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.name, p.heartbeat, p.conn, p.greeted = name, w.Heartbeat, c, true
	p.certEnd = l.o.TLS.PeerEnd(tc.ConnectionState())
	return c, nil
}

func (l *Ledger) greet(c net.Conn) (wire.Welcome, error) {
	var w wire.Welcome
	if _, err := c.Write([]byte{wire.KindGuest}); err != nil {
		return w, err
	}
	hello := wire.Greeting{Version: arbiter.Version, Cluster: l.o.Cluster, From: l.o.Node, Ledger: l.known()}
	if err := wire.Write(c, hello, wire.MaxGreeting); err != nil {
		return w, err
	}
	if err := wire.Read(c, &w, wire.MaxGreeting); err != nil {
		return w, err
	}
	if w.Error != "" {
		return w, rejection.Of(fmt.Errorf("refused: %s", w.Error))
	}
	return w, nil
}
