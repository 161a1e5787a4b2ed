package sim

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/network/screen"
)

// Clients with time-outs: after a second the server turns their waiting commit into a success. G7
// holds for them as long as the writer's daemon runs when the wait begins, so they appear in
// stories only, and in no storm.

const queryTimeOut = time.Second

func timeOuts(p *Plan) { p.TimeOuts = true }

// held is the part of a kernel that holds answers back.
type held struct {
	on      bool
	answers []heldAnswer
	only    []uint16      // the clients of a narrowed hold; a write's id is its port
	until   time.Duration // the true instant at which it widens

	screening
	judged bool // the daemon and its server stay well, so a hold must soon spare the replicas
}

// heldAnswer is a success that waits in its socket.
type heldAnswer struct {
	id     int
	epoch  uint64         // of the address; its sockets are destroyed before it comes up for another one
	client netip.AddrPort // valid instead of the epoch if it came by the server's own address
}

// holding is a daemon's way to the meter of its server, and to the guard of its kernel.
type holding struct {
	*statements
	calls *screenCalls
}

// holdAnswers gives a database a meter and a guard.
func holdAnswers(d *daemon.Database) {
	h := holding{d.Server.(*statements), &screenCalls{requests: make(chan screen.Request, 16)}}
	d.Server, d.Guard = h, h
}

func (h holding) Progress(ctx context.Context) (database.Progress, error) {
	var p database.Progress
	s := h.s
	// Not by [statements.now]: a poll may come at any time, also while a server is left alone.
	err := h.p.wait(ctx, "database", s.data.group+" progress", func(answer func()) {
		if !s.works() {
			return
		}
		p = database.Progress{Waits: s.waits, Waiting: len(s.commits) > 0, Written: uint64(len(s.log))}
		p.Client = slices.ContainsFunc(s.commits, func(c *commit) bool { return s.data.heartbeats[s.log[c.at-1]].Number == 0 })
		if s.waits {
			p.Confirmed = uint64(s.ended)
		}
		answer()
	})
	if err != nil {
		return database.Progress{}, err
	}
	return p, nil
}

func (h holding) guard(what string, do func(*held)) error {
	return (&netlink{h.p}).call(what, func(k *Kernel) { do(&k.held) })
}

func (h holding) Hold() error {
	return h.guard("hold", func(k *held) {
		k.on, k.until = true, 0
		h.sparesOnlyReplication(k)
	})
}

func (h holding) Discard() error { return h.guard("discard", (*held).end) }

func (k *held) end() { k.on, k.answers, k.only, k.until = false, nil, nil, 0 }

func (h holding) Holds() (on bool) {
	return h.guard("holds", func(k *held) { on = k.on }) == nil && on
}

func (h holding) Release() error {
	return h.guard("release", func(k *held) {
		answers := k.answers
		k.end()
		for _, a := range answers {
			h.s.send(a)
		}
	})
}

// send passes a success to its client, unless the guard is in the way.
func (s *Server) send(a heldAnswer) {
	k, d := s.n.kernel, s.data
	switch up := k.up[d.group]; {
	case !a.client.IsValid() && (up == nil || up.epoch != a.epoch):
	case k.held.stops(a, d.w.now):
		k.held.answers = append(k.held.answers, a)
	default:
		d.acknowledged = append(d.acknowledged, a.id)
		for _, open := range d.servers {
			if open.up && open.writable && !open.deposed {
				d.becameWritable(open)
			}
		}
	}
}

func (k *held) stops(a heldAnswer, now time.Duration) bool {
	return (k.all(now) || slices.Contains(k.only, uint16(a.id))) && !slices.Contains(k.rules.Exempt, a.client)
}

// hastyClient writes through the address, and begins its next write without waiting for an answer.
func (d *Data) hastyClient() {
	w := d.w
	w.after(w.between(200*time.Millisecond, 700*time.Millisecond), d.hastyClient)
	d.hastyWrite()
}

func (d *Data) hastyWrite() {
	w, s := d.w, d.reached(1)
	if s == nil {
		return
	}
	d.written++
	a, waiting := heldAnswer{id: d.written, epoch: s.n.kernel.up[d.group].epoch}, len(s.commits)
	s.write(a.id, func(ok bool) {
		if ok {
			s.send(a)
		}
	})
	if len(s.commits) == waiting {
		return
	}
	own := s.commits[waiting]
	w.after(queryTimeOut, func() {
		if i := slices.Index(s.commits, own); i >= 0 && s.works() {
			s.note("the time-out of write %d ends its wait", a.id)
			s.commits = slices.Delete(s.commits, i, i+1)
			own.answer(true)
			s.staysUnread(own)
		}
	})
}

// timedOut cuts a primary with hasty clients off from its standby and the ledger. It returns when
// the first time-out has struck.
func (w *World) timedOut() (primary *Node, known bool) {
	if primary, known = w.paired(); !known {
		return nil, false
	}
	w.data[0].hastyClient()
	w.runTo(w.now + w.upTo(time.Second))
	w.data[0].part(20 * time.Second)
	w.runTo(w.now + 600*time.Millisecond)
	w.cut(primary, 0, 20*time.Second)
	w.runTo(w.now + w.between(700*time.Millisecond, time.Second))
	return primary, true
}

// afterTimeOuts is a story in which something befalls such a writer, before its partner takes over.
func afterTimeOuts(befall func(*Node)) func(*World) {
	return func(w *World) {
		if primary, ok := w.timedOut(); ok {
			befall(primary)
			w.runTo(w.now + 12*time.Second)
			w.dies(primary)
		}
	}
}

var (
	leaseEndsWhileHeld = afterTimeOuts(func(*Node) {})
	stopsWhileHeld     = afterTimeOuts((*Node).stop)
	crashesWhileHeld   = afterTimeOuts(func(n *Node) {
		n.kill("daemon killed")
		n.w.after(200*time.Millisecond, n.start)
	})
	// The writer hands over at once, so it is demoted while its address is still up.
	serverDiesWhileHeld = afterTimeOuts(func(n *Node) {
		for _, s := range n.w.data[0].servers {
			if s.n == n {
				s.die("it crashes")
			}
		}
	})
)

// aloneWhileHeld is a writer that loses only its partner. Its clients get their answers in the end.
func aloneWhileHeld(w *World) {
	primary, ok := w.paired()
	if !ok {
		return
	}
	w.data[0].hastyClient()
	w.data[0].part(8 * time.Second)
	w.runTo(w.now + 1900*time.Millisecond)
	if !primary.kernel.held.on {
		w.fail("story", "%s holds no answers back", primary.name)
	}
	w.runTo(w.now + 15*time.Second)
	if primary.kernel.held.on {
		w.fail("story", "%s still holds answers back", primary.name)
	}
	w.dies(primary)
}
