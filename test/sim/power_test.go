package sim

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/fence"
)

// BMC is the power device of a node.
type BMC struct {
	n     *Node
	mood  bmcMood
	told  bool          // a liar was told to cut the power
	cuts  *Node         // whose power it cuts: another machine's once its address was given away
	obeys time.Duration // until when it carries out the last command, with the machine in sight

	connects   time.Duration // how long a daemon needs for that before a power-on; 0: any time up to the limit
	connecting bool
}

type bmcMood int

const (
	bmcWorks bmcMood = iota
	bmcGone          // does not answer
	bmcRefuses
	bmcNods // says yes and does nothing
	bmcSlow
	bmcLate  // does it when whoever asked has given up
	bmcMoved // its address is another machine's BMC's now
	bmcLies  // says yes, does nothing, and says off: only where the plan has liars
	bmcMoods
	bmcLost // says off, and refuses commands: only in stories
	// These obey, and then go on reporting on for longer than a lease, or for ever: only in stories.
	bmcReadsLate
	bmcReadsNever
)

// ipmi is the name that every node's device has.
const ipmi = "ipmi"

// uuid is the machine's, which its device says, too.
func (n *Node) uuid() string { return fmt.Sprintf("4c4c4544-0034-5910-8052-%012x", n.index+1) }

// ill puts a device into some mood, for a while.
func (b *BMC) ill(mood bmcMood, long time.Duration) {
	w := b.n.w
	switch {
	case w.plan.Liars && w.chance(50):
		mood = bmcLies
	case w.plan.Guessers:
		mood = bmcGone
	case !w.plan.Liars && mood == bmcLies:
		mood = bmcLate
	}
	w.log("%s: its BMC is ill (%d) for %v", b.n.name, mood, long)
	b.mood, b.told = mood, w.chance(50)
	if mood == bmcMoved {
		b.cuts = w.nodes[(b.n.index+1)%w.plan.Members]
	}
	w.after(long, b.heal)
}

func (b *BMC) heal() { b.mood, b.cuts, b.told = bmcWorks, b.n, false }

// answers reports whether anything is heard from the device: one that shares the power of its host
// dies with it. One that guesses answers also when it has lost sight of its host.
func (b *BMC) answers() bool { return (b.mood != bmcGone || b.n.w.plan.Guessers) && !b.n.dark }

// blind reports whether a device that guesses doesn't see its host.
func (b *BMC) blind() bool {
	return b.n.w.plan.Guessers && b.mood == bmcGone && b.n.w.now >= b.obeys
}

// off is what the device says of a machine's power, and whether that is a lie.
func (b *BMC) off(host *Node) (off, lie bool) {
	if b.mood == bmcLies && b.told || b.mood == bmcLost {
		return true, b.n.powered
	}
	if b.mood == bmcReadsNever || b.mood == bmcReadsLate && b.n.w.now < b.obeys+b.n.w.plan.TTL*3/2 {
		return false, false
	}
	return !host.powered || b.blind(), false
}

// cut is the command to cut a machine's power as the device gets it, and reports whether it was
// taken.
func (b *BMC) cut(by *Process, s fence.Shot, victim *Node) bool {
	w := b.n.w
	if !b.answers() || b.blind() {
		return false
	}
	var took time.Duration
	switch b.mood {
	case bmcRefuses, bmcLost:
		return false
	case bmcNods:
		return true
	case bmcLies:
		b.told = true
		return true
	case bmcSlow:
		took = w.between(3*time.Second, 8*time.Second)
	case bmcLate:
		took = w.between(proofLimit, 2*proofLimit)
	default:
		took = w.between(50*time.Millisecond, 1500*time.Millisecond)
	}
	if w.plan.Guessers { // such are agents, which accept once they have read off themselves
		took = 0
	}
	w.log("%s shoots %s, meaning %v for %q epoch %d", by.n.name, victim.name, s.Boot, s.Group, s.Epoch)
	w.audit.shot(by, s, victim)
	b.obeys = w.now + took
	w.settles = max(w.settles, b.obeys)
	w.after(took, func() {
		if victim.powered {
			victim.cutPower()
		}
	})
	return true
}

// device is a node's BMC as another node's daemon reaches it.
type device struct {
	p      *Process
	target *Node
	cuts   *Node // who it said it was, and is for as long as it is spoken to
}

// The limits of a fence.
const (
	callLimit    = 2 * time.Second
	proofLimit   = 10 * time.Second
	fenceLimit   = 20 * time.Second
	commandLimit = 50 * time.Millisecond // in flight, at most: below the margin
)

var errRefused = errors.New("command refused")

func (d *device) Name() string { return ipmi }

// call does something with the device a moment later, unless it doesn't answer.
func (d *device) call(ctx context.Context, what string, took time.Duration, do func()) error {
	p, w := d.p, d.p.n.w
	return p.wait(ctx, "device", what+d.target.name, func(done func()) {
		if !d.target.bmc.answers() || p.n.unreached[d.target.name] > 0 {
			return // until the caller gives up
		}
		w.after(w.upTo(took), func() {
			p.hand(func() {
				do()
				done()
			})
		})
	})
}

func (d *device) Identity(ctx context.Context) (says string, err error) {
	err = d.call(ctx, "identity", 5*time.Millisecond, func() {
		d.cuts = d.target.bmc.cuts
		says = d.cuts.uuid()
	})
	return says, err
}

func (d *device) host() *Node {
	if d.cuts != nil {
		return d.cuts
	}
	return d.target
}

func (d *device) Status(ctx context.Context, s fence.Shot) (fence.PowerState, error) {
	var off, lie bool
	err := d.call(ctx, "status", 40*time.Millisecond, func() {
		if s.Target != d.target.name {
			d.p.n.w.fail("G3", "%v asks the device of %s about %q", d.p.boot, d.target.name, s.Target)
		}
		off, lie = d.target.bmc.off(d.host())
		d.p.n.w.audit.read(d.p, s, lie)
		d.p.n.w.audit.readPower(d.p, s, off)
	})
	switch {
	case err != nil:
		return fence.PowerUnknown, err
	case off:
		return fence.PowerOff, nil
	}
	return fence.PowerOn, nil
}

// Off asks for the right to shoot once more when it is connected, right before it sends the
// command.
func (d *device) Off(ctx context.Context, s fence.Shot) error {
	if err := d.call(ctx, "connect", 20*time.Millisecond, func() {}); err != nil {
		return err
	}
	if err := s.Allowed(); err != nil {
		return err
	}
	p, w, taken, decidedInTime := d.p, d.p.n.w, false, ctx.Err() == nil
	err := p.wait(ctx, "device", "off"+d.target.name, func(done func()) {
		if decidedInTime && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return // frozen since, beyond its time limit, which is the deadline of a real device's socket
		}
		w.audit.fires(p, s, d.target)
		victim := d.host()
		w.after(w.upTo(commandLimit), func() { // it is on its way, whatever becomes of the sender
			taken = d.target.bmc.cut(p, s, victim)
			p.hand(done)
		})
	})
	if err == nil && !taken {
		err = errRefused
	}
	return err
}

// On gives a machine its power, unless it has it. To connect may take a while, and sometimes the
// group is lost just then.
func (d *device) On(ctx context.Context, s fence.Shot) error {
	d.p.tell("device", func() {
		if w := d.p.n.w; !w.calm && w.chance(30) && s.Group != "" {
			group := plain(s.Group)
			w.check(d.p.n, group, false)
			w.after(w.upTo(2*callLimit), func() { w.check(d.p.n, group, true) })
		}
	})
	if err := d.connect(ctx); err != nil {
		return err
	}
	if err := s.Allowed(); err != nil {
		return err
	}
	taken := false
	err := d.call(ctx, "on", 0, func() {
		b, w := d.target.bmc, d.p.n.w
		if b.blind() || b.mood == bmcRefuses || b.cuts != b.n {
			return
		}
		taken = true
		if !b.n.powered {
			w.audit.poweredOn(d.p, s)
			b.n.boot()
		}
	})
	if err == nil && !taken {
		err = errRefused
	}
	return err
}

func (d *device) connect(ctx context.Context) error {
	b := d.target.bmc
	if b.connects == 0 {
		return d.call(ctx, "connect", callLimit, func() {})
	}
	return d.p.wait(ctx, "device", "connect"+d.target.name, func(done func()) {
		b.connecting = true
		b.n.w.after(b.connects, func() { d.p.hand(done) })
	})
}

func (d *device) Guesses() string {
	if d.p.n.w.plan.Guessers {
		return "it may have lost sight of its host"
	}
	return ""
}
