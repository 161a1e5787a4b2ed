package vip

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// guard is the table pair that keeps guarded addresses silent unless they are live.
//
// Each family has a set of guarded addresses and a set of live ones; the rules drop what is in the first and not in
// the second. So it is with links of our own, the gates. Elements of the live sets time out in the kernel, checked against jiffies
// at each packet, so they end on time however late the kernel's garbage collection runs. Many addresses share one element
// (pool_linux.go). A map from address to element would be simpler, but nft 1.0.6 aborts when it is to list such a rule.
//
// From Linux 6.9 the tables are owned by this socket and persist: no other process can change or flush them, and when
// this process ends they stay, with their elements running out, until the next daemon adopts them.
type guard struct {
	conn    *nftables.Conn
	sock    *netlink.Conn // conn's own socket: the owner of the tables
	answers answers
	queue   batch // the next transaction; see commit
	name    string
	owned   bool // wanted before the tables are claimed, got afterwards

	inet, arp                          *nftables.Table
	prerouting, input, output, forward *nftables.Chain
	arpInput, arpOutput                *nftables.Chain
	translatedIn, translatedOut        *nftables.Chain
	balancedIn, balancedOut            *nftables.Chain
	four, six, local, gates            sets // in inet
	targets, localTargets              sets // in inet: six and local again, for neighbour discovery
	arpFour, arpGates                  sets // in arp

	plan               // what the sets must have
	judges        bool // there are rules about translated connections
	guardsTargets bool // the sets of targets are in use

	balanced Balanced
	holds    map[uint16][]netip.Addr // the ports whose answers are held back, and from which addresses
	refusals map[string][]uint64     // the handles of the rules that drop SYNs, by group

	clock      func() time.Duration
	pool       map[subject]int // see members; nil: to be read back
	poolRead   bool            // and it was
	letThrough int             // how many subjects the last look found

	installed map[byte]table      // the tables by family, as installed
	rules     map[string][]uint64 // handles by family and chain, as installed
	gen       uint32              // generation of the ruleset when the tables were last seen intact
	settled   bool                // the tables are installed, and the three above are known
}

// sets say of one kind of subject, in one table, which are guarded, which of them are live, which
// accept no packets, and for which NAT rules may answer without a permit. The pooled ones
// are live while the table's timer is.
type sets struct{ guarded, live, deaf, lenient, pooled, timer *nftables.Set }

// plan is what the tables are made of, but for time.
type plan struct{ guarded, deaf, lenient []subject }

func (s subject) compare(other subject) int {
	return cmp.Or(s.addr.Compare(other.addr), cmp.Compare(s.link, other.link))
}

// entry asks for one subject to be let through for a while, counted from when the kernel reads the batch.
type entry struct {
	subject
	life  time.Duration
	renew bool // it must still be open, or the whole batch fails: a late renewal must not reopen anything
}

// span says for how much longer a subject is let through: until the first and the last of its elements end.
type span struct {
	first, last time.Duration
	lacks       int // how many sets that have a say in it don't let it through
}

func (s span) and(other span) span {
	return span{min(s.first, other.first), max(s.last, other.last), max(s.lacks, other.lacks)}
}

const batchBuffer = 16 << 20 // bytes; a transaction is one packet, with up to 170 for an address

// errLapsed says that a batch named an element, set or table that isn't there any more.
var errLapsed = errors.New("guard element is gone")

func dialGuard(name string, own bool) (*guard, error) {
	g := &guard{name: name, owned: own, holds: map[uint16][]netip.Addr{}}
	keep := func(c *netlink.Conn) error {
		g.sock = c
		return c.SetWriteBuffer(batchBuffer)
	}
	conn, err := nftables.New(nftables.AsLasting(), nftables.WithSockOptions(keep))
	if err != nil {
		return nil, fmt.Errorf("nftables socket: %w", err)
	}
	g.conn = conn
	g.describe()
	return g, nil
}

// describe names the parts of the tables; nothing is sent.
func (g *guard) describe() {
	g.inet = &nftables.Table{Name: g.name, Family: nftables.TableFamilyINet}
	g.arp = &nftables.Table{Name: g.name, Family: nftables.TableFamilyARP}
	set := func(t *nftables.Table, name string, key nftables.SetDatatype, expires bool) *nftables.Set {
		s := &nftables.Set{Table: t, Name: name, KeyType: key, HasTimeout: expires, Concatenation: key == onLink || key == targetOnLink}
		if key == nftables.TypeIFName {
			s.KeyByteOrder = binaryutil.NativeEndian // or nft shows no names
		}
		return s
	}
	timers := map[*nftables.Table]*nftables.Set{g.inet: set(g.inet, "timer", nftables.TypeMark, true), g.arp: set(g.arp, "timer", nftables.TypeMark, true)}
	of := func(t *nftables.Table, key nftables.SetDatatype, guarded, live, deaf string) sets {
		s := sets{guarded: set(t, guarded, key, false), live: set(t, live, key, true), pooled: set(t, "pooled"+strings.TrimPrefix(live, "live"), key, false), timer: timers[t]}
		if deaf != "" {
			s.deaf = set(t, deaf, key, false)
		}
		return s
	}
	g.four = of(g.inet, nftables.TypeIPAddr, "guarded4", "live4", "deaf4")
	g.six = of(g.inet, nftables.TypeIP6Addr, "guarded6", "live6", "deaf6")
	g.four.lenient = set(g.inet, "lenient4", nftables.TypeIPAddr, false)
	g.six.lenient = set(g.inet, "lenient6", nftables.TypeIP6Addr, false)
	g.local = of(g.inet, onLink, "guarded6local", "live6local", "deaf6local")
	g.targets = of(g.inet, anyTarget, "guardedtarget", "livetarget", "")
	g.localTargets = of(g.inet, targetOnLink, "guardedtargetlocal", "livetargetlocal", "")
	g.gates = of(g.inet, nftables.TypeIFName, "gated", "open", "")
	g.arpFour = of(g.arp, nftables.TypeIPAddr, "guarded4", "live4", "")
	g.arpGates = of(g.arp, nftables.TypeIFName, "gated", "open", "")

	chain := func(t *nftables.Table, name string, hook uint32, priority int32) *nftables.Chain {
		return &nftables.Chain{
			Table: t, Name: name, Type: nftables.ChainTypeFilter,
			Hooknum:  nftables.ChainHookRef(nftables.ChainHook(hook)),
			Priority: nftables.ChainPriorityRef(nftables.ChainPriority(priority)),
		}
	}
	// Before connection tracking (-200) and NAT (-100): a dropped packet leaves no trace there.
	g.prerouting = chain(g.inet, "prerouting", unix.NF_INET_PRE_ROUTING, -310)
	g.input = chain(g.inet, "input", unix.NF_INET_LOCAL_IN, -310)
	g.output = chain(g.inet, "output", unix.NF_INET_LOCAL_OUT, -310)
	g.forward = chain(g.inet, "forward", unix.NF_INET_FORWARD, -310)
	g.translatedIn = chain(g.inet, "translatedin", unix.NF_INET_LOCAL_IN, afterNAT)
	g.translatedOut = chain(g.inet, "translatedout", unix.NF_INET_POST_ROUTING, afterNAT)
	g.balancedIn = chain(g.inet, "balancedin", unix.NF_INET_LOCAL_IN, beforeIPVS)
	g.balancedOut = chain(g.inet, "balancedout", unix.NF_INET_FORWARD, afterNAT)
	// The arp family counts its hooks itself (NF_ARP_IN, NF_ARP_OUT); the library's ChainHookOutput is inet's.
	g.arpInput = chain(g.arp, "input", nfARPIn, 0)
	g.arpOutput = chain(g.arp, "output", nfARPOut, 0)
}

func (g *guard) chains() []*nftables.Chain {
	return slices.Concat([]*nftables.Chain{g.prerouting, g.input, g.output, g.forward, g.arpInput, g.arpOutput}, g.balancedChains(), g.holdChains())
}

// of lists the sets that have a say in a subject. The first may have it deaf.
func (g *guard) of(s subject) []sets {
	switch {
	case !s.addr.IsValid():
		return []sets{g.gates, g.arpGates}
	case s.addr.Is4():
		return []sets{g.four, g.arpFour}
	case s.link != "" && g.guardsTargets:
		return []sets{g.local, g.localTargets}
	case s.link != "":
		return []sets{g.local}
	case g.guardsTargets:
		return []sets{g.six, g.targets}
	}
	return []sets{g.six}
}

func (g *guard) all() []sets {
	all := []sets{g.four, g.arpFour, g.six, g.local, g.gates, g.arpGates}
	if g.guardsTargets {
		all = append(all, g.targets, g.localTargets)
	}
	return all
}

// guards reports whether a subject of these sets is guarded.
func (g *guard) guards(kind sets) bool {
	return slices.ContainsFunc(g.guarded, func(s subject) bool { return slices.Contains(g.of(s), kind) })
}

// fixed lists what each set without time-outs must have.
func (g *guard) fixed() map[*nftables.Set][]subject {
	fixed := map[*nftables.Set][]subject{}
	for _, kind := range g.all() {
		for _, set := range []*nftables.Set{kind.guarded, kind.deaf, kind.lenient} {
			if set != nil {
				fixed[set] = nil
			}
		}
	}
	for _, s := range g.guarded {
		for _, kind := range g.of(s) {
			fixed[kind.guarded] = append(fixed[kind.guarded], s)
		}
	}
	for _, s := range g.deaf {
		deaf := g.of(s)[0].deaf
		fixed[deaf] = append(fixed[deaf], s)
	}
	for _, s := range g.lenient {
		if lenient := g.of(s)[0].lenient; lenient != nil {
			fixed[lenient] = append(fixed[lenient], s)
		}
	}
	return fixed
}

// install makes the tables what they should be, in one transaction: what was live stays live, for no longer
// than before; all else is closed from then on. Tables of an earlier life are taken over.
func (g *guard) install(p plan) error {
	if err := g.claimTables(func() error { g.addTables(); return g.commit() }); err != nil {
		return err
	}
	g.settled, g.pool = false, nil
	if err := g.dissolve(); err != nil { // the new rules may know no pool
		return err
	}
	g.use(p)
	if err := errors.Join(g.removeBalancedChains(), g.removeStaleHolds()); err != nil {
		g.queue = batch{}
		return err
	}
	g.addContent()
	if err := g.commit(); err != nil {
		return fmt.Errorf("nftables table %s: %w (the kernel needs nftables for inet and arp with fib: CONFIG_NF_TABLES_INET, "+
			"CONFIG_NF_TABLES_ARP, CONFIG_NFT_FIB_INET; a table of that name that isn't ours goes by: nft delete table inet %s; nft delete table arp %s)",
			g.name, err, g.name, g.name)
	}
	return g.settle()
}

// use makes a plan the one that the tables are about to get.
func (g *guard) use(p plan) {
	g.plan, g.settled, g.refusals = p, false, map[string][]uint64{}
	g.guardsTargets = slices.ContainsFunc(p.guarded, func(s subject) bool { return s.addr.Is6() })
}

// addContent queues the sets, chains and rules of both tables. Live elements stay as they are.
func (g *guard) addContent() {
	fixed := g.fixed()
	all := slices.AppendSeq(g.timed(), maps.Keys(fixed))
	if g.pools() {
		all = append(all, g.poolSets()...)
	}
	for _, s := range all {
		g.queue.addSet(s)
	}
	for _, c := range g.chains() {
		g.queue.emptyChain(c) // not the whole table: the rules of judge stay until they are replaced
	}
	g.addRules()
	for set, subjects := range fixed {
		g.queue.flushSet(set)
		g.queue.addElements(set, subjects)
	}
}

// settle records the tables and the rules' handles as the ones to find again.
func (g *guard) settle() error {
	gen, err := g.generation()
	if err != nil {
		return err
	}
	rules, err := g.handles()
	if err != nil {
		return err
	}
	tables, err := g.tables()
	if err != nil {
		return err
	}
	g.installed, g.rules, g.gen, g.settled = tables, rules, gen, true
	return nil
}

// arm lets subjects through: all of them, or none if it fails.
func (g *guard) arm(entries []entry) error {
	batch, entries, err := g.armPool(entries)
	if err != nil {
		return err
	}
	for kind, part := range g.split(entries) {
		batch = append(batch, rearming(kind.live, part)...)
	}
	return g.change(batch)
}

// shut stops letting subjects through, whether they were or not.
func (g *guard) shut(subjects []subject) error {
	if len(subjects) == 0 {
		return nil
	}
	pooled := g.pools() && (g.pool == nil || g.poolRead || len(g.pool) > 0)
	for _, s := range subjects {
		delete(g.pool, s)
	}
	var batch []netlink.Message
	for kind, part := range g.split(entriesOf(subjects, time.Millisecond, false)) {
		if batch = append(batch, removing(kind.live, part)...); pooled {
			batch = append(batch, removing(kind.pooled, part)...)
		}
	}
	return g.change(batch)
}

func entriesOf(subjects []subject, life time.Duration, renew bool) []entry {
	entries := make([]entry, len(subjects))
	for i, s := range subjects {
		entries[i] = entry{s, life, renew}
	}
	return entries
}

// look reads back what is let through, if not by every set that has a say in it then by some.
func (g *guard) look() (map[subject]span, error) {
	seen := make(map[subject]span, g.letThrough)
	for _, set := range g.timed() {
		err := g.elements(set, func(s subject, left time.Duration) {
			is, before := seen[s]
			if !before {
				is = span{left, left, len(g.of(s))}
			}
			seen[s] = span{min(is.first, left), max(is.last, left), is.lacks - 1}
		})
		if err != nil {
			return nil, err
		}
	}
	if err := g.lookAtPool(seen); err != nil {
		return nil, err
	}
	g.letThrough = len(seen)
	return seen, nil
}

// formerly lists the addresses that the tables of an earlier life guard. One that was made before a set was thought of has none.
func (g *guard) formerly() ([]subject, error) {
	var all []subject
	for _, kind := range []sets{g.four, g.six, g.local} {
		err := g.elements(kind.guarded, func(s subject, _ time.Duration) { all = append(all, s) })
		if err != nil && !errors.Is(err, unix.ENOENT) {
			return nil, err
		}
	}
	return all, nil
}

// timed lists the sets of what is let through.
func (g *guard) timed() []*nftables.Set {
	var timed []*nftables.Set
	for _, kind := range g.all() {
		timed = append(timed, kind.live)
	}
	return timed
}

// onLink is an address together with the link that it is on.
var onLink = nftables.MustConcatSetType(nftables.TypeIFName, nftables.TypeIP6Addr)

// appendKey appends a subject as nftables compares it.
func (s subject) appendKey(b []byte) []byte {
	if s.link != "" {
		b = append(append(b, s.link...), make([]byte, unix.IFNAMSIZ-len(s.link))...)
	}
	return append(b, s.addr.AsSlice()...)
}

func subjectOf(set *nftables.Set, key []byte) (s subject) {
	if set.KeyType == nftables.TypeIFName || set.Concatenation {
		s.link, key = unix.ByteSliceToString(key[:unix.IFNAMSIZ]), key[unix.IFNAMSIZ:]
	}
	s.addr, _ = netip.AddrFromSlice(key)
	return s
}

// split deals entries to the sets that carry them.
func (g *guard) split(entries []entry) map[sets][]entry {
	parts := map[sets][]entry{}
	for _, e := range entries {
		for _, kind := range g.of(e.subject) {
			if parts[kind] == nil {
				parts[kind] = make([]entry, 0, len(entries))
			}
			parts[kind] = append(parts[kind], e)
		}
	}
	return parts
}

// change alters elements in one transaction, and keeps the tables' generation up to date if nobody else had a hand in between.
func (g *guard) change(batch []netlink.Message) (err error) {
	defer func() {
		if err != nil {
			g.pool = nil // it was changed when the batch was made
		}
	}()
	before, err := g.generation()
	if err != nil {
		return err
	}
	if err := g.committed(g.transact(batch)); err != nil {
		return fmt.Errorf("nftables table %s: %w", g.name, err)
	}
	if g.settled && before == g.gen {
		after, err := g.generation()
		if err != nil {
			return err
		}
		if after == before+1 {
			g.gen = after
		}
	}
	return nil
}

// committed is what became of a transaction. After a failure answers may be left over on the socket: they are read away, or
// the next answer would be mistaken for them.
func (g *guard) committed(err error) error {
	if err == nil {
		return nil
	}
	g.drain()
	if errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("%w: %w", errLapsed, err)
	}
	return err
}

// drain empties the socket. The kernel answers while it is asked, so every answer is there by now.
// It uses no read deadline: on a busy machine a short one passes before the first read.
func (g *guard) drain() {
	raw, err := g.sock.SyscallConn()
	if err != nil {
		return // the socket is closed
	}
	raw.Control(func(fd uintptr) {
		var first [1]byte // the rest of a datagram is discarded
		for {
			_, _, err := unix.Recvfrom(int(fd), first[:], unix.MSG_DONTWAIT)
			if err != nil && err != unix.ENOBUFS { // an overflow is reported before the answers that fitted
				return
			}
		}
	})
}

// remove deletes both tables.
func (g *guard) remove() error {
	g.queue.deleteTable(g.inet)
	g.queue.deleteTable(g.arp)
	g.settled = false
	if err := g.commit(); err != nil && !errors.Is(err, errLapsed) {
		return fmt.Errorf("delete nftables table %s: %w", g.name, err)
	}
	return nil
}

func (g *guard) close() error { return g.conn.CloseLasting() }
