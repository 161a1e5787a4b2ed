package guard

import (
	"slices"
	"strconv"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/subject"
)

// layout says which sets and chains the tables consist of, and which sets a subject belongs in. It
// sends nothing to the kernel. Only Guard changes it.
type layout struct {
	plan          Plan
	owned         bool // requested before the tables are claimed, granted afterwards
	guardsTargets bool // the target sets are in use

	inet, arp                          *nftables.Table
	prerouting, input, output, forward *nftables.Chain
	arpInput, arpOutput                *nftables.Chain
	translatedIn, translatedOut        *nftables.Chain
	balancedIn, balancedOut            *nftables.Chain
	nodePortLayout

	four, six, local, gates sets // in inet: IPv4, IPv6, link-local IPv6, links of virtual MACs
	targets, localTargets   sets // in inet: six and local again, for neighbour discovery
	arpFour, arpGates       sets // in arp
}

// sets are the nftables sets for one kind of subject in one table.
type sets struct {
	guarded, live *nftables.Set
	deaf, lenient *nftables.Set // see Plan; nil if this kind has none
	pooled, timer *nftables.Set // pooled subjects are live while the table's timer is
}

// These are the hooks of the arp family (linux/netfilter_arp.h).
const nfARPIn, nfARPOut = 0, 1

// These are priorities of chains.
const (
	beforeDNAT = -110 // after connection tracking (-200), and before other programs' NAT rules
	afterDNAT  = -90  // the kernel runs all chains for destination NAT at -100
	beforeIPVS = 97   // IPVS takes requests at the input hook with priority 99 (ip_vs_core.c)
	afterNAT   = 310  // source NAT comes last, at 100, where IPVS also rewrites forwarded replies
)

// onLink is the key type for an address together with its link.
var onLink = nftables.MustConcatSetType(nftables.TypeIFName, nftables.TypeIP6Addr)

// These are the key types of the target sets, which exist if any IPv6 address is guarded.
//
// A neighbour discovery message is matched by its target address (RFC 4861 sections 4.3 and 4.4).
// nft before 1.0.9 has no name for that field and lists it as a number. It refuses to load a rule
// that looks a number up in a set of addresses, so a saved ruleset would not load at all. Targets
// therefore have their own sets, with numbers as keys.
var (
	anyTarget = func() nftables.SetDatatype {
		t := nftables.TypeInteger
		t.Bytes = lengthOf6
		return t
	}()
	targetOnLink = nftables.MustConcatSetType(nftables.TypeIFName, anyTarget)
)

func newLayout(name string, own bool) *layout {
	l := &layout{owned: own}
	l.inet = &nftables.Table{Name: name, Family: nftables.TableFamilyINet}
	l.arp = &nftables.Table{Name: name, Family: nftables.TableFamilyARP}
	set := func(t *nftables.Table, name string, key nftables.SetDatatype, expires bool) *nftables.Set {
		s := &nftables.Set{Table: t, Name: name, KeyType: key, HasTimeout: expires, Concatenation: key == onLink || key == targetOnLink}
		if key == nftables.TypeIFName {
			s.KeyByteOrder = binaryutil.NativeEndian // otherwise nft lists no names
		}
		return s
	}
	timers := map[*nftables.Table]*nftables.Set{
		l.inet: set(l.inet, "timer", nftables.TypeMark, true),
		l.arp:  set(l.arp, "timer", nftables.TypeMark, true),
	}
	of := func(t *nftables.Table, key nftables.SetDatatype, guarded, live, deaf string) sets {
		s := sets{
			guarded: set(t, guarded, key, false), live: set(t, live, key, true),
			pooled: set(t, "pooled"+strings.TrimPrefix(live, "live"), key, false), timer: timers[t],
		}
		if deaf != "" {
			s.deaf = set(t, deaf, key, false)
		}
		return s
	}
	l.four = of(l.inet, nftables.TypeIPAddr, "guarded4", "live4", "deaf4")
	l.six = of(l.inet, nftables.TypeIP6Addr, "guarded6", "live6", "deaf6")
	l.four.lenient = set(l.inet, "lenient4", nftables.TypeIPAddr, false)
	l.six.lenient = set(l.inet, "lenient6", nftables.TypeIP6Addr, false)
	l.local = of(l.inet, onLink, "guarded6local", "live6local", "deaf6local")
	l.targets = of(l.inet, anyTarget, "guardedtarget", "livetarget", "")
	l.localTargets = of(l.inet, targetOnLink, "guardedtargetlocal", "livetargetlocal", "")
	l.gates = of(l.inet, nftables.TypeIFName, "gated", "open", "")
	l.arpFour = of(l.arp, nftables.TypeIPAddr, "guarded4", "live4", "")
	l.arpGates = of(l.arp, nftables.TypeIFName, "gated", "open", "")

	chain := baseChain
	// These chains run before connection tracking (-200) and NAT (-100), so a dropped packet leaves
	// no trace there.
	l.prerouting = chain(l.inet, "prerouting", unix.NF_INET_PRE_ROUTING, -310)
	l.input = chain(l.inet, "input", unix.NF_INET_LOCAL_IN, -310)
	l.output = chain(l.inet, "output", unix.NF_INET_LOCAL_OUT, -310)
	l.forward = chain(l.inet, "forward", unix.NF_INET_FORWARD, -310)
	l.translatedIn = chain(l.inet, "translatedin", unix.NF_INET_LOCAL_IN, afterNAT)
	l.translatedOut = chain(l.inet, "translatedout", unix.NF_INET_POST_ROUTING, afterNAT)
	l.balancedIn = chain(l.inet, "balancedin", unix.NF_INET_LOCAL_IN, beforeIPVS)
	l.balancedOut = chain(l.inet, "balancedout", unix.NF_INET_FORWARD, afterNAT)
	l.nodePortLayout = newNodePortLayout(l.inet)
	// The arp family has its own hook numbers. The library's ChainHookOutput is for inet.
	l.arpInput = chain(l.arp, "input", nfARPIn, 0)
	l.arpOutput = chain(l.arp, "output", nfARPOut, 0)
	return l
}

func baseChain(t *nftables.Table, name string, hook uint32, priority int32) *nftables.Chain {
	return &nftables.Chain{
		Table: t, Name: name, Type: nftables.ChainTypeFilter,
		Hooknum:  nftables.ChainHookRef(nftables.ChainHook(hook)),
		Priority: nftables.ChainPriorityRef(nftables.ChainPriority(priority)),
	}
}

func (l *layout) tableFlags() uint32 {
	if l.owned {
		return tableOwner | tablePersist
	}
	return 0
}

func (l *layout) use(p Plan) {
	l.plan = p
	l.guardsTargets = slices.ContainsFunc(p.Guarded, func(s subject.Key) bool { return s.Addr.Is6() })
}

// chains lists the chains that the plan needs.
func (l *layout) chains() []*nftables.Chain {
	all := []*nftables.Chain{l.prerouting, l.input, l.output, l.forward, l.arpInput, l.arpOutput}
	if len(l.plan.BalancedMarks) > 0 {
		all = append(all, l.balancedIn)
	}
	if len(l.plan.BalancedNAT) > 0 {
		all = append(all, l.balancedOut)
	}
	if len(l.plan.NodePorts) > 0 {
		all = append(append(all, l.nodePortChains()...), l.copy4, l.copy6)
	}
	return all
}

// removeCopyTables queues the removal of the tables that copy SYNs, if they exist.
func (l *layout) removeCopyTables(b *batch) {
	b.removeTable(l.copy4.Table)
	b.removeTable(l.copy6.Table)
}

// replaceCopyTables queues those tables anew, if the plan needs them. They have no state to adopt.
func (l *layout) replaceCopyTables(b *batch) {
	if l.removeCopyTables(b); len(l.plan.NodePorts) > 0 {
		b.addTable(l.copy4.Table, l.tableFlags())
		b.addTable(l.copy6.Table, l.tableFlags())
	}
}

// natChains lists the chains for translated connections. One sees packets that end on this node.
// The other sees all that leave it, forwarded or local.
func (l *layout) natChains() []*nftables.Chain {
	return []*nftables.Chain{l.translatedIn, l.translatedOut}
}

// A prefix and a port name the chains of a hold or a watch. The port survives the renaming of a group.
const holdPrefix, standbyPrefix = "hold_", "standby_"

func (l *layout) holdChain(port uint16) *nftables.Chain {
	c := *l.output
	c.Name = holdPrefix + strconv.Itoa(int(port))
	return &c
}

// of returns the nftables sets in which a permitted address must be listed. Only the first of them
// carries the address's options Deaf and Lenient.
func (l *layout) of(s subject.Key) []sets {
	switch {
	case !s.Addr.IsValid():
		return []sets{l.gates, l.arpGates}
	case s.Addr.Is4():
		return []sets{l.four, l.arpFour}
	case s.Link != "" && l.guardsTargets:
		return []sets{l.local, l.localTargets}
	case s.Link != "":
		return []sets{l.local}
	case l.guardsTargets:
		return []sets{l.six, l.targets}
	}
	return []sets{l.six}
}

// all lists the sets in use.
func (l *layout) all() []sets {
	all := []sets{l.four, l.arpFour, l.six, l.local, l.gates, l.arpGates}
	if l.guardsTargets {
		all = append(all, l.targets, l.localTargets)
	}
	return all
}

// guards reports whether the plan has a subject of this kind.
func (l *layout) guards(kind sets) bool {
	return slices.ContainsFunc(l.plan.Guarded, func(s subject.Key) bool { return slices.Contains(l.of(s), kind) })
}

// fixed returns the content that the plan prescribes for the guarded, deaf and lenient sets.
func (l *layout) fixed() map[*nftables.Set][]subject.Key {
	fixed := map[*nftables.Set][]subject.Key{}
	for _, kind := range l.all() {
		for _, set := range []*nftables.Set{kind.guarded, kind.deaf, kind.lenient} {
			if set != nil {
				fixed[set] = nil
			}
		}
	}
	for _, s := range l.plan.Guarded {
		for _, kind := range l.of(s) {
			fixed[kind.guarded] = append(fixed[kind.guarded], s)
		}
	}
	for _, s := range l.plan.Deaf {
		deaf := l.of(s)[0].deaf
		fixed[deaf] = append(fixed[deaf], s)
	}
	for _, s := range l.plan.Lenient {
		if lenient := l.of(s)[0].lenient; lenient != nil {
			fixed[lenient] = append(fixed[lenient], s)
		}
	}
	return fixed
}

// timed lists the live sets.
func (l *layout) timed() []*nftables.Set {
	var timed []*nftables.Set
	for _, kind := range l.all() {
		timed = append(timed, kind.live)
	}
	return timed
}

// split groups entries by the sets that they belong in.
func (l *layout) split(entries []Entry) map[sets][]Entry {
	parts := map[sets][]Entry{}
	for _, e := range entries {
		for _, kind := range l.of(e.Subject) {
			if parts[kind] == nil {
				parts[kind] = make([]Entry, 0, len(entries))
			}
			parts[kind] = append(parts[kind], e)
		}
	}
	return parts
}

// pools reports whether the tables have a pool. Only owned tables do, because the members are not
// read back at each renewal.
func (l *layout) pools() bool { return l.owned && len(l.plan.Guarded) >= minPool }

// poolSets lists the sets of the pool's members, and each table's timer.
func (l *layout) poolSets() []*nftables.Set {
	all := l.timers()
	for _, kind := range l.all() {
		all = append(all, kind.pooled)
	}
	return all
}

func (l *layout) timers() []*nftables.Set { return []*nftables.Set{l.four.timer, l.arpFour.timer} }

// narrowSets returns the sets of a narrowed hold: the clients' ports that stay held, and a timer that
// has the server's port while the others may pass. They outlast the hold, without a rule that uses them.
func (l *layout) narrowSets(port uint16) (waiting, timer *nftables.Set) {
	n := strconv.Itoa(int(port))
	return &nftables.Set{Table: l.inet, Name: "waiting_" + n, KeyType: nftables.TypeInetService},
		&nftables.Set{Table: l.inet, Name: "narrowed_" + n, KeyType: nftables.TypeInetService, HasTimeout: true}
}

func (l *layout) standbySet(port uint16) *nftables.Set {
	return &nftables.Set{Table: l.inet, Name: standbyPrefix + strconv.Itoa(int(port)), KeyType: nftables.TypeInetService, HasTimeout: true, Dynamic: true}
}
