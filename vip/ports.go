package vip

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/vip/internal/conns"
	"github.com/solevip/solevip/vip/internal/guard"
	"github.com/solevip/solevip/vip/internal/subject"
	"github.com/solevip/solevip/vip/internal/unreachable"
)

// portControl holds back or refuses the clients of a group's TCP port. It keeps the order between
// the guard's rules and the sockets. Kernel.mu protects it.
type portControl struct {
	log     *slog.Logger
	rules   *guard.Ports
	sockets *conns.Sockets
	tickler *conns.Tickler
	byGroup map[string]uint16 // the ports that may be held

	requests   map[uint16]*conns.Requests
	cannotStop map[uint16]error // why the kernel can't stop a port's requests
	warned     bool             // of that

	responders  map[*group]context.CancelFunc // each stops the ICMP replies of one refusal
	suspensions map[*group]*suspension
	queues      map[*group]*queue
	syns        map[uint16]*conns.Requests // by port; the first queue opens it
	running     sync.WaitGroup             // the goroutines of responders, suspensions and queues
}

func (p *portControl) hold(g *group, port uint16) error { return p.rules.Hold(port, ipsOf(g.addrs)) }

func (p *portControl) holdOnly(g *group, port uint16, clients []uint16, timeout time.Duration) error {
	if timeout < guard.MinTimeout {
		return p.hold(g, port)
	}
	err := p.rules.Narrow(port, ipsOf(g.addrs), clients, timeout)
	exempt := p.rules.Exempt(port)
	_ = p.tickler.Tickle(port, func(to netip.AddrPort) bool { // the next call repeats it, and release logs a failure
		return !slices.Contains(clients, to.Port()) && !slices.Contains(exempt, to)
	})
	return err
}

func (p *portControl) holds(group string) bool {
	_, held := p.rules.Held(p.byGroup[group])
	return held
}

func (p *portControl) release(group string, port uint16) error {
	if _, held := p.rules.Held(port); !held {
		return nil
	}
	if err := p.rules.Release(port); err != nil {
		return err
	}
	if err := p.tickler.Tickle(port, everybody); err != nil {
		p.log.Warn("replies that were held back wait for TCP retransmission, which may double their delay", "group", group, "error", err)
	}
	return nil
}

// discard destroys the sockets before it ends the hold, so that no held data can leave.
func (p *portControl) discard(port uint16) error {
	addrs, held := p.rules.Held(port)
	if !held && !p.rules.StandbyLeft(port) {
		return nil
	}
	exempt := p.rules.Exempt(port)
	_, err := p.sockets.DestroyIf(func(local, remote netip.AddrPort) bool {
		return local.Port() == port && (slices.Contains(addrs, local.Addr()) || !slices.Contains(exempt, remote))
	})
	if err != nil || !held {
		return err
	}
	return p.rules.Release(port)
}

func everybody(netip.AddrPort) bool { return true }

// discardAll discards all holds. Call it before the guard is removed.
func (p *portControl) discardAll() error {
	var errs []error
	for _, port := range p.rules.AllHeld() {
		errs = append(errs, p.discard(port))
	}
	return errors.Join(errs...)
}

// sweepHolds narrows each inherited hold to its group if that group may be up, and discards the
// other holds. Screens stay only for such groups too.
func (p *portControl) sweepHolds(groups []*group, now time.Duration) error {
	owner := func(port uint16) int {
		return slices.IndexFunc(groups, func(g *group) bool { return p.byGroup[g.name] == port && g.mayBeUp(now) })
	}
	errs := []error{p.rules.RemoveScreens(func(port uint16) bool { return owner(port) >= 0 })}
	for _, port := range p.rules.AllHeld() {
		i := owner(port)
		if i < 0 {
			errs = append(errs, p.discard(port))
			continue
		}
		addrs, _ := p.rules.Held(port)
		kept := ipsOf(groups[i].addrs)
		err := p.sockets.DestroyAt(slices.DeleteFunc(addrs, func(a netip.Addr) bool { return slices.Contains(kept, a) }), port)
		if err == nil {
			err = p.rules.Hold(port, kept)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// refuseTime is how long connection attempts get an ICMP reply. They go to the next holder as soon
// as it has announced the addresses.
const refuseTime = 5 * time.Second

// refuse starts the ICMP replies, then stops new connections, then resets the existing ones.
func (p *portControl) refuse(g *group, port uint16) error {
	addrs := ipsOf(g.allowed)
	p.stopResponder(g)
	ctx, cancel := context.WithTimeout(context.Background(), refuseTime)
	p.responders[g] = cancel
	return errors.Join(
		unreachable.Start(ctx, &p.running, slices.DeleteFunc(slices.Clone(addrs), subject.IsNodePort), port),
		p.rules.DropSYNs(g.name, addrs, port, guard.AllSenders),
		p.sockets.Reset(addrs, port),
	)
}

// resetNodePorts resets the clients of node ports. The resets need the addresses to be still on lo.
func (p *portControl) resetNodePorts(groups []*group) (err error) {
	for _, g := range where(groups, hasNodePort) {
		err = errors.Join(err, p.sockets.DestroyAt(subject.OfNodePort(g.nodePort.Port), g.nodePort.Server))
	}
	return err
}

// endSuspension lets the recording of a group that has gone down run on for a while, because
// clients send their SYNs here until the next holder has announced the addresses.
func (p *portControl) endSuspension(g *group) {
	if s := p.suspensions[g]; s != nil {
		time.AfterFunc(refuseTime, s.stop)
	}
}

// endQueue lets SYNs pass again. The clients of those that are still held repeat them.
func (p *portControl) endQueue(g *group) {
	if q := p.queues[g]; q != nil {
		q.stop()
		delete(p.queues, g)
		p.rules.Queues().End(q.port)
	}
}

// stopResponder stops the ICMP replies for a group, or the recording of its connection attempts.
func (p *portControl) stopResponder(g *group) {
	if s := p.suspensions[g]; s != nil {
		s.stop()
		delete(p.suspensions, g)
	}
	if stop := p.responders[g]; stop != nil {
		stop()
		delete(p.responders, g)
	}
}

// stopResponders stops all of those and the queues, and waits for their goroutines.
func (p *portControl) stopResponders() {
	for g := range p.suspensions {
		p.stopResponder(g)
	}
	for g := range p.responders {
		p.stopResponder(g)
	}
	for g := range p.queues {
		p.endQueue(g)
	}
	p.running.Wait()
	for port, syns := range p.syns {
		syns.Close()
		delete(p.syns, port)
	}
}
