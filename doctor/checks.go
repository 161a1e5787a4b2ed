package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"
)

// Clock judges how fast the kernel's time is being set right: its timers, which end a lease when the daemon hangs, run by it.
func Clock(slew float64, tooFast bool, err error) Finding {
	const about = "clock"
	ppm := fmt.Sprintf("%.0f ppm", slew*1e6)
	switch {
	case err != nil:
		return Finding{Unknown, about, "can't tell whether it is being corrected: " + err.Error(), ""}
	case tooFast:
		return Finding{Warning, about, "is being set right fast (" + ppm + "), so that each lease counts for 8 % less meanwhile", "if it lasts, see the time daemon: chronyc tracking"}
	}
	return Finding{OK, about, "its rate is right (" + ppm + ")", ""}
}

// Guard judges what came of trying the kernel's part in a place of its own.
func Guard(owned bool, err error) Finding {
	const about = "kernel"
	switch {
	case errors.Is(err, fs.ErrPermission):
		return Finding{Unknown, about, "can't tell whether it has what the guard needs: " + err.Error(), "ask as root"}
	case err != nil:
		return Finding{Problem, about, err.Error(), "install the modules, or a kernel that has them: Linux 5.10 or newer"}
	case !owned:
		return Finding{OK, about, "has what the guard needs; before Linux 6.9 nft flush ruleset removes the guard, and the addresses are down until it is back", ""}
	}
	return Finding{OK, about, "has what the guard needs, and nobody else can remove it", ""}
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
		return []Finding{{Problem, about, "nothing can be written: " + d.Err.Error(), "the daemon can't work without its state directory: make room, or repair the file system (df -h, df -i, dmesg)"}}
	case d.Free == 0 && d.Err != nil && !d.Measured:
	case d.Free < fullDisk && (!d.InMemory || d.Free == 0):
		out = append(out, Finding{Problem, about, free, "a node whose disk is full leaves the ledger: make room"})
	case d.InMemory:
		out = append(out, Finding{Warning, about, d.Dir + " is in memory: a machine that restarts has lost its part in the ledger, and two of them lose the ledger", "put --state-dir on a disk"})
	case d.Free < nearlyFull:
		out = append(out, Finding{Warning, about, free, "a node whose disk is full leaves the ledger: make room"})
	default:
		out = append(out, Finding{OK, about, free, ""})
	}
	if d.Err != nil {
		return append(out, Finding{Unknown, about, "how fast it is: " + d.Err.Error(), ""})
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
		return append(out, Finding{Problem, about, what, remedy})
	case worst >= d.Slow:
		return append(out, Finding{Warning, about, what, remedy})
	}
	return append(out, Finding{OK, about, what, ""})
}

// Peer is another machine that this one must reach.
type Peer struct {
	Name, Address string
	Runs          bool  // the ledger shows that its daemon does
	Unproved      bool  // no certificate or password was tried
	Refused       bool  // it answers, and nobody listens there
	Err           error // what keeps the two apart; what to do stands behind a semicolon
}

// Judge says whether it is reached.
func (p Peer) Judge() Finding {
	about := "peer " + p.Name
	if p.Err == nil && p.Unproved {
		return Finding{Unknown, about, "accepts connections at " + p.Address + ", but only a daemon with a quorum shows that it accepts this node", ""}
	}
	if p.Err == nil {
		return Finding{OK, about, "answers at " + p.Address + ", and the two know each other", ""}
	}
	if p.Refused && p.Runs {
		return Finding{Problem, about, "its daemon runs, but connections to " + p.Address + " are refused", "see that no firewall rejects the port"}
	}
	if p.Refused {
		return Finding{Warning, about, "no daemon runs there: nobody listens at " + p.Address, "start it"}
	}
	what, remedy, told := strings.Cut(p.Err.Error(), "; ")
	if !told {
		remedy = "see that the machine is up, that " + p.Address + " is its address, and that no firewall drops the port"
	}
	return Finding{Problem, about, what, remedy}
}

// Fence is how a node would be cut off.
type Fence struct {
	Node  string
	Works bool // every device of some level answers as it should
	Fails bool // some device doesn't
	Found []string
}

// Judge says whether its groups could be taken over.
func (f Fence) Judge() Finding {
	about, found := "fence "+f.Node, strings.Join(f.Found, ", ")
	switch {
	case f.Works && f.Fails:
		return Finding{Warning, about, "only some of its devices work: " + found, "mend the others before they are needed, and then: solevip fence test " + f.Node}
	case f.Works:
		return Finding{OK, about, found, ""}
	}
	return Finding{Problem, about, "no level of its devices works: " + found, "groups that it holds could not be taken over: mend one, and then: solevip fence test " + f.Node}
}

// Watchdog judges a device that the node is to arm, and that nobody has opened.
func Watchdog(device string, err error) Finding {
	about := "watchdog " + device
	if err == nil {
		return Finding{OK, about, "can be armed", ""}
	}
	what, remedy, _ := strings.Cut(strings.TrimPrefix(err.Error(), about+": "), ": ")
	return Finding{Problem, about, what, remedy}
}
