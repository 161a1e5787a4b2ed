package sim

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/test/sim/exception"
)

// Dog is a node's watchdog device. A hard one resets the machine; a soft one, which is a timer of
// the kernel, is as much beside itself as the kernel when that matters: it never does anything.
type Dog struct {
	n     *Node
	there bool
	hard  bool
	dies  uint64 // which of the starts counts; a later one makes the earlier ones void
	runs  bool

	troubled time.Duration // when a call last failed, or arrived late
	owed     time.Duration // when promises first allowed a feed since the last one; or 0
}

var errNoDog = errors.New("no such device")

func newDog(n *Node, r *rand.Rand) *Dog {
	return &Dog{n: n, there: n.w.plan.Watchdogs && r.IntN(10) > 0, hard: r.IntN(3) > 0}
}

// start begins its time anew.
func (d *Dog) start() error {
	w := d.n.w
	if !d.there || !w.calm && w.dogs.IntN(200) == 0 {
		d.troubled = w.now
		return errNoDog
	}
	w.audit.fed(d.n)
	d.dies++
	d.runs, d.owed = true, 0
	turn := d.dies
	w.after(w.plan.DogTime, func() {
		if d.dies != turn || !d.runs || !d.hard || !d.n.running {
			return
		}
		w.audit.resets(d.n)
		d.n.halt("reset by its watchdog")
		w.after(w.between(5*time.Second, 40*time.Second), d.n.bootAfterFault)
	})
	return nil
}

// stop is its magic close, or the end of the machine's life.
func (d *Dog) stop() { d.runs = false }

// told reports whether the ledger says that this life of the machine has it armed.
func (d *Dog) told() bool {
	r := d.n.w.ledger.record.Nodes[d.n.name]
	return r.Boot == d.n.bootID() && r.Watchdog.Proves()
}

// driver is the watchdog as one process reaches it. Sometimes the daemon or the driver is held up
// right before.
type driver struct{ p *Process }

func (d *driver) call(what string, do func(*Dog)) error {
	p, w := d.p, d.p.n.w
	return p.wait(context.Background(), "watchdog", what, func(done func()) {
		late := time.Duration(w.dogs.Int64N(int64(2 * time.Millisecond)))
		if !w.calm && w.dogs.Float64()*100 < w.plan.HeldUp {
			late = time.Duration(w.dogs.Int64N(int64(w.plan.DogTime)))
			p.n.dog.troubled = w.now + late
		}
		if w.plan.SlowDriver {
			late = w.plan.DogTime * 2 / 3
		}
		w.after(late, func() {
			p.hand(func() {
				do(p.n.dog)
				done()
			})
		})
	})
}

func (d *driver) Open() (claim.Device, error) {
	var err error
	lost := d.call("open", func(dog *Dog) { err = dog.start() })
	return claim.Device{Name: "dog", Timeout: d.p.n.w.plan.DogTime, Hard: d.p.n.dog.hard, Stops: true}, errors.Join(lost, err)
}

func (d *driver) Feed() error {
	var err error
	w, n, now := d.p.n.w, d.p.n, d.p.clock()
	d.p.tell("feeds", func() {
		if covered := w.audit.granted[d.p.boot]; n.dog.told() && now+w.plan.DogTime > covered {
			w.fail("G2", "%s feeds its watchdog at %v; its newest agreed beat covers it until %v", n.name, now, covered)
		}
	})
	lost := d.call("feed", func(dog *Dog) { err = dog.start() })
	return errors.Join(lost, err)
}

func (d *driver) Close() error {
	var err error
	p := d.p
	lost := d.call("close", func(dog *Dog) {
		w := dog.n.w
		dog.stop()
		if dog.told() && !w.excused(exception.WatchdogEndsWithDaemon, p.stopping) {
			w.fail("G2", "%s stops a watchdog that the ledger says is armed", dog.n.name)
		}
		if !w.calm && w.dogs.IntN(20) == 0 { // it is stopped all the same
			err = errNoDog
		}
	})
	return errors.Join(lost, err)
}

// fed is that whoever counts on a reset knows when it comes: by the deadline of the newest agreed
// beat, and the watchdog's time.
func (a *Audit) fed(n *Node) {
	if last := a.granted[n.bootID()]; n.dog.told() && n.read() > last {
		a.w.fail("G2", "%s feeds its watchdog; its newest agreed beat allows that until %v", n.name, last)
	}
}

// armed is that what is told of a watchdog is true.
func (a *Audit) armed(p *Process, c arbiter.Arm) {
	n := p.n
	ends := n.process != p || p.stopping
	if c.Watchdog.Proves() && n.runs(c.Boot) && !(n.dog.runs && n.dog.hard) &&
		!a.w.excused(exception.WatchdogEndsWithDaemon, ends) {
		a.w.fail("G2", "%v is agreed, and it has none", c)
	}
}

// assumed judges watchdog-assumed: what was armed has done its work, and nothing is up any more.
func (a *Audit) assumed(c arbiter.Clear) {
	a.Assumed++
	n := a.w.machine(c.Suspect)
	if n.runs(c.Suspect) && n.dog.runs {
		a.w.fail("G2", "%v counts as %s, and its watchdog still runs", c.Suspect, c.Evidence)
	}
	for name, boots := range a.unproved {
		if boots[c.Suspect] && n.runs(c.Suspect) && (n.answers(name) || n.service(name).mayRun) {
			a.w.fail("G2", "%v counts as %s, and %s is up there", c.Suspect, c.Evidence, name)
		}
		delete(boots, c.Suspect)
	}
}

// accept is a node's policy for every group, with what one group adds.
func (n *Node) accept(more ...arbiter.Evidence) arbiter.Accept {
	kinds := []arbiter.Evidence{arbiter.Released, arbiter.NewBoot, arbiter.PowerOffVerified}
	if !n.strict {
		kinds = append(kinds, arbiter.OperatorAttested)
	}
	if n.w.plan.Watchdogs {
		kinds = append(kinds, arbiter.WatchdogAssumed)
	}
	return arbiter.AcceptOf(append(kinds, more...)...)
}
