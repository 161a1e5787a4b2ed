package sim

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/internal/problem"
)

// Kernel is a node's network stack: which groups' addresses answer, and until when.
type Kernel struct {
	n      *Node
	up     map[string]*address // by the group's plain name
	broken time.Duration       // until this true instant, calls fail
	held   held
}

// address is a group's addresses, up under a permit.
type address struct {
	name  string       // of the group, as the file had it
	boot  arbiter.Boot // that brought them up
	epoch uint64
	until time.Duration // by the node's clock: when the dead-man takes it

	suspended bool // new connections wait
}

var errKernel = errors.New("netlink: no buffer space")

func (k *Kernel) fails() bool { return k.n.w.now < k.broken }

// bind brings a group's addresses up, or moves their end. A permit that has ended binds nothing.
func (k *Kernel) bind(by *Process, p claim.Permit) error {
	w, n, group := k.n.w, k.n, plain(p.Group())
	if by.unproved[group] = k.fails(); k.fails() {
		return errKernel
	}
	if !p.Valid(n.read()) {
		return errors.New("the permit ended")
	}
	w.audit.bound(by, group)
	by.permits[p.Group()] = p
	a := address{name: p.Group(), boot: by.boot, epoch: p.Epoch(), until: p.Until()}
	if was := k.up[group]; was != nil {
		a.suspended = was.suspended
	}
	k.bringUp(group, a)
	return nil
}

// bringUp has addresses answer until the dead-man takes them.
func (k *Kernel) bringUp(group string, a address) {
	w, n := k.n.w, k.n
	k.up[group] = &a
	if w.plan.DeadMan {
		w.queue.add(n.clock.When(a.until)+w.upTo(w.plan.Lateness), func() {
			if k.up[group] == &a && n.kernel == k {
				w.log("%s: the kernel lets %s go, epoch %d", n.name, group, a.epoch)
				delete(k.up, group)
			}
		})
	}
}

// shortens reports whether a boot has a permit's group up already, and for at least as long.
func (k *Kernel) shortens(by arbiter.Boot, p claim.Permit) bool {
	a := k.up[plain(p.Group())]
	return a != nil && a.boot == by && p.Until() <= a.until
}

// unbind takes a group down under the name that the daemon knows it by.
func (k *Kernel) unbind(by *Process, name string) error {
	k.n.w.audit.unbinds(by, name)
	delete(by.permits, name)
	if k.fails() {
		delete(by.unproved, plain(name)) // its retry will show that the kernel works again
		return errKernel
	}
	if k.n.w.plan.DeadKeeps && k.n.replica.Nodes[k.n.name].Fenced {
		return nil
	}
	if a := k.up[plain(name)]; a != nil && a.name == name {
		delete(k.up, plain(name))
	}
	return nil
}

// netlink is the kernel as one process reaches it. A call takes half a millisecond.
type netlink struct{ p *Process }

const callTime = 500 * time.Microsecond

func (l *netlink) call(what string, do func(k *Kernel)) error {
	p := l.p
	return p.wait(context.Background(), "calls", what, func(done func()) {
		p.n.w.after(callTime, func() {
			p.hand(func() {
				do(p.n.kernel)
				done()
			})
		})
	})
}

// WatchesAll is false, so that the daemon also reconciles by the clock.
func (l *netlink) WatchesAll() bool { return false }

// Survey finds nothing wrong with the network.
func (l *netlink) Survey() ([]string, map[string][]problem.Problem, error) { return nil, nil, nil }

func (l *netlink) Sweep(keep []string) (kept []string, err error) {
	lost := l.call("sweep", func(k *Kernel) {
		for group, a := range k.up {
			if slices.Contains(keep, a.name) && k.n.read() < a.until {
				k.n.w.audit.kept(l.p, a)
				kept, a.suspended = append(kept, a.name), false
				continue
			}
			delete(k.up, group)
		}
		slices.Sort(kept)
		k.n.w.log("%s: sweeps, keeps %v", k.n.name, kept)
	})
	return kept, errors.Join(lost, err)
}

func (l *netlink) Bind(permits ...claim.Permit) error {
	var failed groupErrors
	for _, permit := range permits {
		l.p.tell("binds", func() { l.p.n.w.audit.permitted(l.p, permit) })
	}
	lost := l.call("bind", func(k *Kernel) {
		for _, permit := range permits {
			if err := k.bind(l.p, permit); err != nil {
				failed = append(failed, permit.Group()+": "+err.Error())
			}
		}
	})
	if lost != nil || failed == nil {
		return lost
	}
	return failed
}

func (l *netlink) Unbind(groups ...string) error {
	var failed groupErrors
	lost := l.call("unbind", func(k *Kernel) {
		for _, group := range groups {
			if err := k.unbind(l.p, group); err != nil {
				failed = append(failed, group+": "+err.Error())
			}
		}
	})
	if lost != nil || failed == nil {
		return lost
	}
	return failed
}

func (l *netlink) Reconcile() ([]string, error)            { return nil, nil }
func (l *netlink) Changed(context.Context) <-chan struct{} { return nil }

// Announce refuses a group whose permit ended, as the real one does.
func (l *netlink) Announce(_ context.Context, groups ...string) error {
	l.p.tell("announces", func() {
		for _, name := range groups {
			if l.p.permits[name].Valid(l.p.n.read()) {
				l.p.n.w.audit.announced(l.p, name)
			}
		}
	})
	return nil
}

// groupErrors names the groups that failed, as the kernel's adapter does.
type groupErrors []string

func (e groupErrors) Error() string { return strings.Join(e, "; ") }

func (e groupErrors) ByGroup() map[string]error {
	parts := map[string]error{}
	for _, text := range e {
		group, _, _ := strings.Cut(text, ":")
		parts[group] = e
	}
	return parts
}
