package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/sim/exception"
)

// Data is the database behind a group: a server on each node, clients that write to them, and what those were told.
type Data struct {
	w              *World
	group          string
	servers        []*Server
	parted         bool // the servers don't reach each other
	partings       int
	bulk           time.Duration // until this true instant the replicas receive one large write
	slow           time.Duration // until this true instant their network is slow
	quiet          time.Duration // until this true instant the usual clients write nothing
	written        int
	acknowledged   []int
	withoutStandby int                       // how many of them did not wait, or came while the address was up without a standby
	single         int                       // how many of them did not wait
	longestWait    time.Duration             // of a commit
	proving        string                    // the standby whose proof began last
	proposed       string                    // the standby that a primary proposed last
	heartbeats     map[int]dbstate.Heartbeat // the writes that are heartbeats
	copies         int                       // how many were made
	record         arbiter.Group             // as the ledger has it
	app            application
	losses
	succession
	causes
	tended bool // an operator does what the status asks for
}

// clients is how many write at a time. One of them doesn't care for the group's address.
const clients = 4

func newData(w *World, group string) *Data {
	d := &Data{w: w, group: group, heartbeats: map[int]dbstate.Heartbeat{}, losses: newLosses()}
	d.alters = map[int]int{}
	for _, n := range w.nodes {
		d.servers = append(d.servers, &Server{n: n, data: d, disk: disk{copy: d.newCopy()}})
	}
	w.ledger.record.Version = arbiter.OldestVersion
	if !w.plan.BeforeInit {
		w.ledger.record.Groups = map[string]arbiter.Group{group: {Addresses: "10.0.1.1", Data: arbiter.Data{Primary: w.nodes[0].name, Serial: 1, LossAccepted: "ann: it was filled"}}}
	}
	d.record = w.ledger.record.Groups[group]
	w.after(time.Second, d.watch)
	if w.plan.Unfenced {
		w.after(time.Second, d.directClients)
	}
	for i := range clients {
		w.after(time.Second, func() { d.client(i) })
	}
	return d
}

// serverOf is a node's server behind a group, or nil.
func (w *World) serverOf(n *Node, group string) *Server {
	for _, d := range n.databases() {
		if d.group == group {
			return d.on(n)
		}
	}
	return nil
}

// on is the server of a node.
func (d *Data) on(n *Node) *Server {
	i := slices.IndexFunc(d.servers, func(s *Server) bool { return s.n == n })
	return d.servers[i]
}

// client writes one row after the other, and remembers which were acknowledged.
func (d *Data) client(i int) {
	w := d.w
	to := d.reached(i)
	again := func() {
		w.after(d.ease()*(20*time.Millisecond+time.Duration(w.writes.Int64N(int64(100*time.Millisecond)))), func() { d.client(i) })
	}
	if to == nil || w.now < d.quiet {
		again()
		return
	}
	d.written++
	id := d.written
	to.write(id, func(ok bool) {
		if ok {
			d.acknowledge(to, id)
		} else if i > 0 {
			w.audit.Refused++
		}
		again()
	})
}

// ease is how many times slower clients are where nothing depends on the instant of a write: when
// the faults are over, and in stories about power. That saves a third of the time.
func (d *Data) ease() time.Duration {
	if d.tended || d.w.plan.StaysOff {
		return 5
	}
	return 1
}

// reached is the server that a client comes to: by the address, or past it.
func (d *Data) reached(i int) *Server {
	if i == 0 {
		return d.servers[d.w.writes.IntN(len(d.servers))]
	}
	for _, s := range d.servers {
		if s.n.answers(d.group) {
			return s
		}
	}
	return nil
}

// acknowledge is what a client was told: G7 begins here.
func (d *Data) acknowledge(by *Server, id int) {
	if !by.writable {
		d.w.fail("G7", "%s acknowledged write %d of %s, and its server is closed", by.n.name, id, d.group)
	}
	d.judgeLateAnswer(by, id)
	d.acknowledged = append(d.acknowledged, id)
	d.w.audit.Writes++
	if !by.waits || d.record.Data.Standby == "" && by.n.answers(d.group) {
		d.withoutStandby++
	}
	if !by.waits {
		d.single++
		by.judgeSingleCopy()
	}
	by.well = d.w.now
	by.excuse(id, logOff, logOffUnseen, waitOff, foreignReplica, timidForeignReplica)
}

// becameWritable checks a server that accepts writes from now on: it must have every commit that a
// client saw acknowledged.
func (d *Data) becameWritable(s *Server) {
	if lacks := d.lost(s.disk); len(lacks) > 0 {
		d.w.fail("G7", "%s accepts writes to %s and lacks write %d, which was acknowledged", s.n.name, d.group, lacks[0])
	}
	s.judgePromotion()
	d.promoted = s
	d.w.audit.Excused += len(d.keepOnly(s))
}

// check verifies the other half of G7: two servers never accept writes at the same instant. A
// server that hangs may resume.
func (d *Data) check() {
	var open []string
	deposed := 0 // of them, whose commits wait
	for _, s := range d.servers {
		s.observe()
		s.observeHealth()
		if !s.up || !s.writable || !s.n.running {
			continue
		}
		if open = append(open, s.n.name); s.deposed && s.waits {
			deposed++
			s.observeDeposed()
		}
	}
	if len(open) > 1 && !d.w.excused(exception.DeposedPrimary, len(open)-deposed <= 1) {
		d.w.fail("G7", "%s accepts writes on %v", d.group, open)
	}
}

// unwell is what is still wrong with the database some time after the last fault, or "".
func (d *Data) unwell(holder *Node, known arbiter.Data, excused excuser) string {
	switch s := d.on(holder); {
	case slices.ContainsFunc(d.servers, func(s *Server) bool { return len(s.blunders) > 0 }):
		return fmt.Sprintf("a blunder on a server of %s is still in force", d.group)
	case known.Standby == "":
		return fmt.Sprintf("%s has no standby for the database of %s", holder.name, d.group)
	case !s.works() || !s.writable:
		return fmt.Sprintf("%s has %s up, and its database accepts no writes", holder.name, d.group)
	case s.waits && len(s.commits) > 0 && len(s.replicas()) == 0:
		return fmt.Sprintf("%d commits in %s wait for nobody", len(s.commits), d.group)
	case known.Standby != "" && !s.says(known.Standby).MayTakeOver &&
		!excused(exception.DeviceNotCheckedYet, s.says(known.Standby).Complete && d.w.pathsUnchecked()):
		return fmt.Sprintf("%s doesn't say that %s may take over: %s", holder.name, known.Standby, s.says(known.Standby).Why)
	case d.w.plan.Unfenced:
		return d.unwellUnfenced(holder)
	}
	return ""
}

// pathsUnchecked reports whether the last check of a power device may be from a storm. Daemons check
// once a minute.
func (w *World) pathsUnchecked() bool {
	return w.stormed && w.now < w.plan.Storm+time.Minute+10*time.Second
}
