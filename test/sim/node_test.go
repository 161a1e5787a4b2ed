package sim

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/health"
)

// Node is one machine: power, a kernel, services, a disk, and perhaps a daemon.
type Node struct {
	w       *World
	index   int
	name    string
	address netip.Addr
	clock   Clock
	file    file
	next    file // that a reload puts into force
	former  file // that it replaced
	old     bool // it runs an older release, see [Plan.older]
	runDir  string
	access  access // of the next file

	manual      bool // rejoin: manual
	strict      bool // it takes no operator's word
	dated       bool // its run directory was put back, and may have a service up that was demoted since
	powered     bool
	copied      bool // it is a copy of the node of this name, and began with its state
	dark        bool // no power comes from the wall: its BMC is dead, too
	running     bool // false from a crash or a loss of power until the next boot
	boots       int
	softBoots   atomic.Int64 // restarts of user space alone
	probed      probedService
	incarnation int // the incarnation of its state directory
	made        int // how many there were
	kernel      *Kernel
	process     *Process
	ledger      *Ledger // that its daemon was started with
	moved       bool    // its file names the world's newest ledger

	services    map[string]*hooked
	stacks      map[string]*Stack   // by group
	moods       map[string]itemMood // by the name of the item
	replica     arbiter.Record      // the ledger as this node has it
	ineligible  map[string]bool     // its health checks fail
	degraded    map[string]bool     // its checks with a weight fail
	wasDegraded bool                // such a check has failed at some time

	cutIn, cutOut bool           // from, and to, the ledger
	cutForGood    bool           // no command slips through
	quorum        atomic.Bool    // what its ledger says of itself
	unreached     map[string]int // nodes whose power device it doesn't reach

	portClosed       atomic.Bool // see [World.closePort]
	portChangedAt    time.Duration
	knownUnfenceable bool // see [World.breakDevices]

	peering      peering
	bmc          *BMC
	dog          *Dog
	hooks        hookMood
	promotesFail bool     // whatever the mood
	slowToDemote string   // a group whose demote hook takes nearly all of its time
	stuck        sync.Map // by group: its hook that hangs in the kernel; daemons read it

	wantsFence bool // its next file asks for a power fence
	pausing
}

func newNode(w *World, index int) *Node {
	n := &Node{
		w: w, ledger: w.ledger, index: index, name: string(rune('a' + index)), address: netip.AddrFrom4([4]byte{10, 0, 0, byte(index + 1)}),
		ineligible: map[string]bool{}, degraded: map[string]bool{}, unreached: map[string]int{}, incarnation: 1,
		made: 1, manual: w.plan.Manual, strict: index >= w.plan.Members-w.plan.Strict,
		old: w.plan.Upgrades || w.plan.Releases && w.chance(70), stacks: map[string]*Stack{}, moods: map[string]itemMood{},
	}
	n.runDir = filepath.Join(w.dir, n.name)
	n.clock = Clock{offset: w.upTo(time.Hour), ppm: w.rng.Int64N(2*w.plan.Drift+1) - w.plan.Drift}
	n.bmc = &BMC{n: n, cuts: n}
	n.dog = newDog(n, w.dogs)
	if w.plan.Watchdogs && w.dogs.Float64()*100 < w.plan.DeadBMC {
		n.bmc.mood = bmcGone
	}
	n.quorum.Store(true)
	return n
}

func (n *Node) read() time.Duration { return n.clock.At(n.w.now) }

// stateDir outlives the node's boots. A copy of the machine finds the same files.
func (n *Node) stateDir() string {
	dir := filepath.Join(n.w.dir, n.name+".state")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		panic(err)
	}
	return dir
}

// bootID is the life that the node is in.
func (n *Node) bootID() arbiter.Boot {
	return arbiter.Boot{Node: n.name, Kernel: fmt.Sprintf("k%d", n.boots),
		Incarnation: fmt.Sprintf("i%d.1", n.incarnation)}
}

// runs reports whether the machine still runs the kernel of a boot.
func (n *Node) runs(b arbiter.Boot) bool {
	return n.running && n.bootID().Kernel == b.Kernel && n.name == b.Node
}

// boot turns the machine on, with a new kernel and nothing up. Its run directory may have outlived
// the boot before: files that say so must not be believed.
func (n *Node) boot() {
	if n.running || n.dark {
		return
	}
	n.powered, n.running = true, true
	n.boots++
	if !n.copied {
		n.forget()
	}
	n.w.machines[machineBootOf(n.bootID())] = n
	n.kernel = &Kernel{n: n, up: map[string]*address{}}
	n.services, n.dated = map[string]*hooked{}, false
	n.replica = arbiter.Record{}
	n.w.log("%s: boots as %v", n.name, n.bootID())
	n.w.after(n.w.upTo(time.Second), n.start)
	n.startEnabled()
	for _, d := range n.databases() {
		d.on(n).stop.Store(nil)
		d.on(n).unit()
	}
}

// bootAfterFault ends a fault. It may come long after the storm, and must not undo the crash that
// tests a verdict.
func (n *Node) bootAfterFault() {
	if n.w.crashed != n {
		n.boot()
	}
}

// halt ends the machine's life: a crash, or its power went.
func (n *Node) halt(why string) {
	if !n.running {
		return
	}
	n.w.log("%s: %s", n.name, why)
	n.kill("")
	n.dog.stop()
	n.running, n.pausing = false, pausing{}
	n.kernel = &Kernel{n: n, up: map[string]*address{}}
	n.services = map[string]*hooked{}
	n.stuck.Clear()
	clear(n.stacks)
	for _, d := range n.databases() {
		d.on(n).die("dies with its machine")
		d.on(n).received = nil
	}
}

// cutPower is what the power device does.
func (n *Node) cutPower() {
	n.halt("power off")
	n.powered = false
	if n.w.plan.StaysOff {
		return
	}
	slowest := 40 * time.Second
	if n.w.calm { // by a command that was given before
		slowest = 10 * time.Second
	}
	n.w.after(n.w.between(5*time.Second, slowest), n.bootAfterFault)
}

// losePower is what the wall does, to the machine and to its BMC. When the power returns the
// machine boots.
func (n *Node) losePower(long time.Duration) {
	n.halt("no power from the wall, for its BMC neither")
	n.powered, n.dark = false, true
	n.w.after(long, func() {
		n.dark = false
		n.w.after(n.w.between(time.Second, 5*time.Second), n.bootAfterFault)
	})
}

// start begins a daemon, unless there is one, or the node is no member at present.
func (n *Node) start() {
	if removed := n.w.short && n == n.w.newcomer(); n.running && n.process == nil && !removed && !n.isPaused() {
		n.file, n.old = n.newFile(), n.old && n.w.ledger.record.Version <= arbiter.OldestVersion &&
			(n.w.plan.Upgrades || n.w.chance(50))
		n.begin(false)
		n.process.started = true
	}
}

func (n *Node) begin(trial bool) {
	n.connect()
	n.process = newProcess(n)
	n.process.trial = trial
	n.process.begin()
}

// reload has another process take the daemon's place, with a new file.
func (n *Node) reload() {
	p := n.process
	if p == nil || p.paused || p.stopping || p.leaving {
		return // one at a time, as the program sees to
	}
	p.leaving = true
	next := n.newFile()
	n.w.log("%s: solevip reload, %+v", n.name, next)
	var keep []string
	for _, g := range n.w.groups {
		keep = append(keep, next.own(g))
	}
	n.next = next
	p.request(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		defer p.tell("reloaded", func() { p.leaving = false })
		return p.Leave(ctx, keep)
	})
}

// kill ends the daemon at once, with its hooks; the kernel and the services stay.
func (n *Node) kill(why string) {
	if n.process == nil {
		return
	}
	if why != "" {
		n.w.log("%s: %s", n.name, why)
	}
	n.process.kill()
	n.killItemCalls()
	n.process = nil
}

// ended is what comes after a daemon that ended by itself: nothing, when it was told to stop; after
// a reload one with the new file, and with the former one when the ledger agreed to nothing with
// that.
func (n *Node) ended(p *Process, err error) {
	if n.process != p {
		return
	}
	n.kill(fmt.Sprintf("daemon ended (%v)", err))
	if !errors.Is(err, daemon.ErrLeft) && !errors.Is(err, daemon.ErrUnagreed) {
		return
	}
	was := n.file
	n.file = n.next
	if errors.Is(err, daemon.ErrUnagreed) {
		n.file = n.former
	}
	n.former = was
	n.w.after(n.w.upTo(30*time.Millisecond), func() {
		if n.running && n.process == nil {
			n.begin(errors.Is(err, daemon.ErrLeft) && n.file != was)
		}
	})
}

// stop tells the daemon to hand everything over and end.
func (n *Node) stop() {
	if p := n.process; p != nil {
		p.carry(func() {
			n.w.log("%s: SIGTERM", n.name)
			p.stopping = true
			p.stop(errors.New("terminated"))
		})
	}
}

// copy is another machine with the node's name and state: a clone of its disk that is switched on.
func (n *Node) copy() *Node {
	w := n.w
	c := newNode(w, len(w.nodes))
	c.name, c.address, c.file, c.copied = n.name, n.address, n.file, true
	c.incarnation, c.boots = n.incarnation, 100
	if err := os.CopyFS(c.runDir, os.DirFS(n.runDir)); err != nil {
		w.fail("copy", "%v", err)
	}
	w.nodes = append(w.nodes, c)
	w.log("the machine of %s is copied", n.name)
	return c
}

// loseState makes the next daemon forget that it ever ran on this boot.
func (n *Node) loseState() {
	n.w.log("%s: loses its state directory", n.name)
	n.forget()
}

// forget begins another incarnation.
func (n *Node) forget() {
	n.made++
	n.incarnation = n.made
}

// putStateBack has the next daemon find a state directory as it was some time ago.
func (n *Node) putStateBack() {
	n.incarnation = 1 + n.w.rng.IntN(n.made)
	n.w.log("%s: its state directory is put back, to i%d", n.name, n.incarnation)
}

// putFilesBack kills the daemon, and its successor finds files from so long before.
func (n *Node) putFilesBack(long time.Duration) {
	kept := n.runDir + ".kept"
	_ = os.RemoveAll(kept)
	if err := os.CopyFS(kept, os.DirFS(n.runDir)); err != nil {
		return // there is none yet
	}
	n.w.after(long, func() {
		if n.w.calm {
			return
		}
		n.kill("daemon killed, and its files are old")
		n.w.after(n.w.between(time.Millisecond, 2*time.Second), func() {
			if n.process == nil {
				_ = os.RemoveAll(n.runDir)
				_ = os.Rename(kept, n.runDir)
				n.dated = true
			}
			n.start()
		})
	})
}

// answers reports whether the machine answers for a group's addresses.
func (n *Node) answers(group string) bool {
	return n.running && n.kernel.up[group] != nil && !n.isPaused()
}

// noteQuorum has the node's ledger say whether it works.
func (n *Node) noteQuorum() { n.quorum.Store(!n.ledger.down && !n.cutIn && !n.cutOut) }

// check is the health check of a group.
type check struct {
	p      *Process
	weight int
	tells  chan bool

	last atomic.Pointer[checkResult]
}

// checkResult is what each run of a [check] has found since a time.
type checkResult struct {
	result health.Result
	since  time.Time
}

// Runs pretends a run in every second.
func (c *check) Runs() health.Runs {
	n, last := uint64(time.Now().Unix()), c.last.Load()
	if last == nil {
		return health.Runs{Begun: n}
	}
	return health.Runs{Begun: n, Ended: n, Last: last.result, InRow: n + 1 - uint64(last.since.Unix()), Why: "it fails"}
}

func (c *check) Options() health.Options {
	return health.Options{Name: "service", Rise: 1, Fall: 1, Weight: c.weight}
}

func (c *check) Run(ctx context.Context, tell func(health.CheckState)) {
	for {
		select {
		case good := <-c.tells:
			s := health.Begin(c.Options())
			last := &checkResult{health.Passed, time.Now()}
			if s.State = health.Good; !good {
				s.State, s.Why, last.result = health.Bad, "it fails", health.Failed
			}
			c.last.Store(last)
			tell(s)
		case <-ctx.Done():
			return
		}
	}
}
