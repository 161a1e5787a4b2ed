package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/host/room"
	"github.com/solevip/solevip/internal/problem"
)

// Clock judges how fast the kernel's time is being set right: its timers, which end a lease when the daemon hangs, run by it.
func Clock(slew float64, tooFast bool, err error) Finding {
	const about = "clock"
	ppm := fmt.Sprintf("%.0f ppm", slew*1e6)
	switch {
	case err != nil:
		return unchecked(about, "can't check whether the clock is being slewed: "+err.Error(), "")
	case tooFast:
		return fault(Warning, problem.ClockSlewed, about, "is being slewed quickly ("+ppm+"), so leases are 8 % shorter meanwhile", "if that lasts, check the time daemon: chronyc tracking")
	}
	return passed(about, "runs at the right rate ("+ppm+")")
}

// Guard judges what came of trying the kernel's part in a place of its own.
func Guard(owned bool, err error) Finding {
	const about = "kernel"
	switch {
	case errors.Is(err, fs.ErrPermission):
		return unchecked(about, "can't check for nftables support: "+err.Error(), "run as root")
	case err != nil:
		return fault(Problem, problem.Unsupported, about, err.Error(), "install the modules, or a kernel that has them: Linux 5.10 or newer")
	case !owned:
		return passed(about, "supports the nftables rules that guard the VIPs; before Linux 6.9 nft flush ruleset removes them, and the VIPs are down until solevip restores them")
	}
	return passed(about, "supports the nftables rules that guard the VIPs, and no other program can remove them")
}

// Disk is the one of the state directory.
type Disk struct {
	Dir      string
	Free     uint64 // bytes
	InMemory bool
	Commits  []time.Duration // what writes of the ledger's log take; none when they matter to nobody
	Slow     time.Duration   // who takes as long doesn't lead the ledger
	Err      error

	FewInodes  bool // hardly any file can be created
	Measured   bool // Free is known in spite of Err
	Unwritable bool // Err is the disk's fault: it is full, read-only or broken
}

const nearlyFull = 512 << 20

// Judge says what of the disk endangers the node's part in the ledger.
func (d Disk) Judge() []Finding {
	const about = "disk"
	var out []Finding
	free := fmt.Sprintf("%d MiB are free for %s", d.Free>>20, d.Dir)
	if d.FewInodes {
		free += ", but hardly any inodes"
	}
	switch {
	case d.Unwritable:
		return []Finding{fault(Problem, problem.StateDiskFull, about, "nothing can be written: "+d.Err.Error(), "the daemon can't work without its state directory: make room, or repair the file system (df -h, df -i, dmesg)")}
	case d.Free == 0 && d.Err != nil && !d.Measured:
	case room.Room{Free: d.Free, FewInodes: d.FewInodes, InMemory: d.InMemory}.Low():
		out = append(out, fault(Problem, problem.StateDiskFull, about, free, "a node whose disk is full drops out of the quorum: free some space"))
	case d.InMemory:
		out = append(out, fault(Warning, problem.StateInMemory, about, d.Dir+" is in memory: a reboot loses this node's copy of the ledger, and a reboot of two nodes loses the ledger", "put --state-dir on a disk"))
	case d.Free < nearlyFull:
		out = append(out, fault(Warning, problem.StateDiskFull, about, free, "a node whose disk is full drops out of the quorum: free some space"))
	default:
		out = append(out, passed(about, free))
	}
	if d.Err != nil {
		return append(out, unchecked(about, "can't measure the write latency: "+d.Err.Error(), ""))
	}
	if len(d.Commits) == 0 {
		return out
	}
	took := slices.Sorted(slices.Values(d.Commits))
	usual, worst := took[len(took)/2], took[len(took)-1]
	what := fmt.Sprintf("a write with fsync takes %v, at worst %v", usual.Round(10*time.Microsecond), worst.Round(10*time.Microsecond))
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
		return unchecked(about, "accepts connections at "+p.Address+", but authentication can only be checked by a daemon with a quorum", "")
	case p.Err == nil:
		return passed(about, "responds at "+p.Address+", and accepts this node")
	case p.Refused && p.Runs:
		return fault(Problem, problem.PortBlocked, about, "the daemon is running, but connections to "+p.Address+" are refused", "check that no firewall rejects the port")
	case p.Refused:
		return fault(Warning, problem.DaemonStopped, about, "the daemon is not running: nothing listens at "+p.Address, "start the daemon")
	case p.Connected:
		return Of(Problem, about, problem.Of(p.Err, problem.PeerRejects))
	case p.Runs:
		return fault(Problem, problem.PortBlocked, about, "the daemon is running, but can't be reached at "+p.Address+": "+p.Err.Error(), "check that no firewall drops the port")
	}
	why := problem.Of(p.Err, problem.PeerUnreachable)
	if why.Advice() == "" {
		why.Remedy = "check that the machine is up, that " + p.Address + " is its address, and that no firewall drops the port"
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
	switch {
	case f.Works && f.Fails:
		return Of(Warning, about, api.Problem{
			Code: problem.FenceDeviceFails, Node: f.Node, What: "only some of the fence devices work: " + found,
			Remedy:  "fix the others before they are needed, and then",
			Command: problem.Solevip("fence", "test", f.Node),
		})
	case f.Works:
		return passed(about, found).of(f.Node)
	}
	return Of(Problem, about, problem.NewFenceLevelsFail(f.Node, found))
}

// Watchdog judges a device that the node is to arm, and that nobody has opened.
func Watchdog(device string, err error) Finding {
	about := "watchdog " + device
	if err == nil {
		return passed(about, "can be armed")
	}
	return Of(Problem, about, problem.Of(err, problem.WatchdogBroken))
}
