package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// Clock judges how fast the kernel's time is being set right: its timers, which end a lease when the daemon hangs, run by it.
func Clock(slew float64, tooFast bool, err error) Finding {
	const about = "clock"
	ppm := fmt.Sprintf("%.0f ppm", slew*1e6)
	switch {
	case err != nil:
		return unchecked(about, "can't tell whether it is being corrected: "+err.Error(), "")
	case tooFast:
		return fault(Warning, problem.ClockSlewed, about, "is being set right fast ("+ppm+"), so that each lease counts for 8 % less meanwhile", "if it lasts, see the time daemon: chronyc tracking")
	}
	return passed(about, "its rate is right ("+ppm+")")
}

// Guard judges what came of trying the kernel's part in a place of its own.
func Guard(owned bool, err error) Finding {
	const about = "kernel"
	switch {
	case errors.Is(err, fs.ErrPermission):
		return unchecked(about, "can't tell whether it has what the guard needs: "+err.Error(), "ask as root")
	case err != nil:
		return fault(Problem, problem.Unsupported, about, err.Error(), "install the modules, or a kernel that has them: Linux 5.10 or newer")
	case !owned:
		return passed(about, "has what the guard needs; before Linux 6.9 nft flush ruleset removes the guard, and the addresses are down until it is back")
	}
	return passed(about, "has what the guard needs, and nobody else can remove it")
}

// Disk is the one of the state directory.
type Disk struct {
	Dir      string
	Free     uint64 // bytes
	InMemory bool
	Commits  []time.Duration // what writes of the ledger's log take; none when they matter to nobody
	Slow     time.Duration   // who takes as long doesn't lead the ledger
	Err      error

	Measured   bool // Free is known in spite of Err
	Unwritable bool // Err is the disk's fault: it is full, read-only or broken
}

const (
	fullDisk   = 64 << 20
	nearlyFull = 512 << 20
)

// Judge says what of the disk endangers the node's part in the ledger.
func (d Disk) Judge() []Finding {
	const about = "disk"
	var out []Finding
	free := fmt.Sprintf("%d MiB are free for %s", d.Free>>20, d.Dir)
	switch {
	case d.Unwritable:
		return []Finding{fault(Problem, problem.StateDiskFull, about, "nothing can be written: "+d.Err.Error(), "the daemon can't work without its state directory: make room, or repair the file system (df -h, df -i, dmesg)")}
	case d.Free == 0 && d.Err != nil && !d.Measured:
	case d.Free < fullDisk && (!d.InMemory || d.Free == 0):
		out = append(out, fault(Problem, problem.StateDiskFull, about, free, "a node whose disk is full leaves the ledger: make room"))
	case d.InMemory:
		out = append(out, fault(Warning, problem.StateInMemory, about, d.Dir+" is in memory: a machine that restarts has lost its part in the ledger, and two of them lose the ledger", "put --state-dir on a disk"))
	case d.Free < nearlyFull:
		out = append(out, fault(Warning, problem.StateDiskFull, about, free, "a node whose disk is full leaves the ledger: make room"))
	default:
		out = append(out, passed(about, free))
	}
	if d.Err != nil {
		return append(out, unchecked(about, "how fast it is: "+d.Err.Error(), ""))
	}
	if len(d.Commits) == 0 {
		return out
	}
	took := slices.Sorted(slices.Values(d.Commits))
	usual, worst := took[len(took)/2], took[len(took)-1]
	what := fmt.Sprintf("a write that must last takes %v, at worst %v", usual.Round(10*time.Microsecond), worst.Round(10*time.Microsecond))
	remedy := fmt.Sprintf("%v is too slow for this ttl: move --state-dir to a faster disk, or choose a longer ledger.ttl", d.Slow)
	switch {
	case usual >= d.Slow:
		return append(out, fault(Problem, problem.StateDiskSlow, about, what, remedy))
	case worst >= d.Slow:
		return append(out, fault(Warning, problem.StateDiskSlow, about, what, remedy))
	}
	return append(out, passed(about, what))
}

// Peer is another machine that this one must reach.
type Peer struct {
	Name, Address string
	Runs          bool  // the ledger shows that its daemon does
	Unproved      bool  // no certificate or password was tried
	Refused       bool  // it answers, and nobody listens there
	Connected     bool  // Err came after the connection was made
	Err           error // what keeps the two apart; an api.Problem in it gives the code and the remedy
}

// Judge says whether it is reached.
func (p Peer) Judge() Finding { return p.judge().of(p.Name) }

func (p Peer) judge() Finding {
	about := "peer " + p.Name
	switch {
	case p.Err == nil && p.Unproved:
		return unchecked(about, "accepts connections at "+p.Address+", but only a daemon with a quorum shows that it accepts this node", "")
	case p.Err == nil:
		return passed(about, "answers at "+p.Address+", and the two know each other")
	case p.Refused && p.Runs:
		return fault(Problem, problem.PortBlocked, about, "its daemon runs, but connections to "+p.Address+" are refused", "see that no firewall rejects the port")
	case p.Refused:
		return fault(Warning, problem.DaemonStopped, about, "no daemon runs there: nobody listens at "+p.Address, "start it")
	case p.Connected:
		return Of(Problem, about, problem.Of(p.Err, problem.PeerRejects))
	case p.Runs:
		return fault(Problem, problem.PortBlocked, about, "its daemon runs, but can't be reached at "+p.Address+": "+p.Err.Error(), "see that no firewall drops the port")
	}
	why := problem.Of(p.Err, problem.PeerUnreachable)
	if why.Advice() == "" {
		why.Remedy = "see that the machine is up, that " + p.Address + " is its address, and that no firewall drops the port"
	}
	return Of(Problem, about, why)
}

// Fence is how a node would be cut off.
type Fence struct {
	Node  string
	Works bool // every device of some level answers as it should
	Fails bool // some device doesn't
	Found []string
	Off   bool // every device that answers says off, and was asked after the node's last beat
}

// Judge says whether its groups could be taken over.
func (f Fence) Judge() Finding {
	about, found := "fence "+f.Node, strings.Join(f.Found, ", ")
	p := api.Problem{Code: problem.FencePathBroken, Node: f.Node, Command: problem.Solevip("fence", "test", f.Node)}
	switch {
	case f.Works && f.Fails:
		p.Code, p.What, p.Remedy = problem.FenceDeviceFails, "only some of its devices work: "+found, "mend the others before they are needed, and then"
		return Of(Warning, about, p)
	case f.Works:
		return passed(about, found).of(f.Node)
	}
	p.What, p.Remedy = "no level of its devices works: "+found, "groups that it holds could not be taken over: mend one, and then"
	return Of(Problem, about, p)
}

// Watchdog judges a device that the node is to arm, and that nobody has opened.
func Watchdog(device string, err error) Finding {
	about := "watchdog " + device
	if err == nil {
		return passed(about, "can be armed")
	}
	return Of(Problem, about, problem.Of(err, problem.WatchdogBroken))
}
