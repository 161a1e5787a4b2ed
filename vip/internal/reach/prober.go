package reach

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// Target is an address to verify.
type Target struct {
	Group   string
	Addr    netip.Addr
	Via     string        // the link that replies to clients leave by
	Running bool          // the address's link has a carrier
	State   *Verification // the caller keeps it between rounds
}

// Prober pings gateways in rounds. It never blocks: each round reads the replies to the previous
// one. It is not safe for concurrent use.
type Prober struct {
	pinger *pinger
	next   time.Duration // when the next round is due
	sent   []pingPair
}

// pingPair is the two pings for one address.
type pingPair struct {
	target       Target
	virtual, own pingID
}

const (
	roundPause = 1500 * time.Millisecond
	// pairsPerRound stays below the rate at which routers stop replying to pings.
	pairsPerRound = 4
)

// Dial opens the sockets in the network namespace of the calling thread.
func Dial() (*Prober, error) {
	p, err := dialPinger()
	if err != nil {
		return nil, err
	}
	return &Prober{pinger: p}, nil
}

// Close closes the sockets. It may be called again.
func (p *Prober) Close() error {
	p.pinger.close()
	return nil
}

// Due reports whether it is time for the next Round.
func (p *Prober) Due(now time.Duration) bool { return now >= p.next }

// Round evaluates the previous round, and sends pings for a few of the targets. It returns the
// group of each address that has just become unreachable; those are worth announcing again.
func (p *Prober) Round(now time.Duration, targets []Target, routes *Routes) (groups []string) {
	replied := p.pinger.replies()
	for _, pair := range p.sent {
		if pair.target.State.record(replied[pair.virtual], replied[pair.own]) {
			groups = append(groups, pair.target.Group)
		}
	}
	p.next, p.sent = now+roundPause, nil
	targets = slices.DeleteFunc(slices.Clone(targets), func(t Target) bool { return t.State.done })
	// Addresses that are known to fail come last, and take turns.
	slices.SortStableFunc(targets, func(a, b Target) int {
		return cmp.Compare(a.State.missed/enoughRounds, b.State.missed/enoughRounds)
	})
	for _, t := range targets[:min(len(targets), pairsPerRound)] {
		p.probe(t, routes)
	}
	return groups
}

func (p *Prober) probe(t Target, routes *Routes) {
	if !t.Running {
		t.State.record(false, false)
		return
	}
	gateway, index := routes.gateway(t.Addr, t.Via)
	if !gateway.IsValid() {
		t.State.done, t.State.missed = true, 0
		return
	}
	t.State.why = problem.Problem{
		Code:   problem.GatewayStale,
		What:   fmt.Sprintf("%v is up on %s, but the gateway %v answers pings only from the node's own address: the network has not learnt where %[1]v is", t.Addr, t.Via, gateway),
		Remedy: "clear the gateway's ARP or neighbour entry, and look for a filter at the switch port or in the cloud",
	}
	p.sent = append(p.sent, pingPair{t, p.pinger.ping(t.Addr, gateway, index), p.pinger.ping(netip.Addr{}, gateway, index)})
}
