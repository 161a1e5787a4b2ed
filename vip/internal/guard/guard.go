package guard

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/subject"
)

// Options configure a Guard.
type Options struct {
	Table string // the name of both tables; see TableName
	Own   bool   // lock the tables against other processes, if the kernel can
	// KeepHeaders uses no rule that rewrites a header, even if the kernel allows that.
	KeepHeaders bool

	Clock func() time.Duration
	Log   *slog.Logger
	// OnFormer gets the result of [Guard.Former] while the earlier rules still apply. It may be nil.
	OnFormer func([]subject.Key)
}

// Plan is the content of the tables that does not depend on time.
type Plan struct {
	Guarded []subject.Key
	Deaf    []subject.Key // these accept no packets, even while they are live
	Lenient []subject.Key // NAT rules may serve these while they are not live

	BalancedMarks []Mark
	BalancedNAT   []netip.Addr // IPVS writes these into the replies of real servers
	NodePorts     []NodePort   // their addresses must be in Guarded
	Unfiltered    []uint16     // these node ports are translated before the host's firewall
}

// NodePort is a TCP port that leads to a server's port while [subject.OfNodePort] is live.
type NodePort struct{ Port, Server uint16 }

// Mark is a firewall mark that IPVS may balance only while an address is live.
type Mark struct {
	Value uint32
	With  netip.Addr
}

// Guard manages one cluster's pair of tables. Call Dial, then Start. It is not safe for concurrent
// use.
type Guard struct {
	log   *slog.Logger
	clock func() time.Duration

	conn     *conn
	layout   *layout
	baseline *baseline
	live     *liveSets
	ports    *Ports

	configured  Plan
	keepHeaders bool
	former      []subject.Key // see Former
	onFormer    func([]subject.Key)

	tracking  func() bool   // reports whether the kernel tracks any connection
	guardsNAT bool          // the rules for translated connections are installed
	retryNAT  time.Duration // the kernel refused those rules; the next attempt waits until then
}

// Dial opens the guard's socket in the network namespace of the calling thread. It changes nothing.
func Dial(o Options) (*Guard, error) {
	c, err := dial(o.Table)
	if err != nil {
		return nil, err
	}
	l := newLayout(o.Table, o.Own)
	b := &baseline{conn: c, layout: l}
	return &Guard{
		log: o.Log, clock: o.Clock, onFormer: o.OnFormer, conn: c, layout: l, baseline: b,
		keepHeaders: o.KeepHeaders,
		live:        &liveSets{conn: c, layout: l, baseline: b, clock: o.Clock},
		ports: &Ports{
			conn: c, layout: l, baseline: b, narrowed: map[uint16][]uint16{}, holds: map[uint16][]netip.Addr{},
			refusals: map[string][]uint64{}, standbys: map[uint16]netip.AddrPort{},
			screens: map[uint16]screened{}, unwatched: map[uint16]bool{},
		},
	}, nil
}

// Try installs a small guard to test the kernel, and reports whether tables can be owned. It leaves
// the tables behind, so call it in a temporary network namespace.
func Try(ports ...NodePort) (owned bool, err error) {
	g, err := Dial(Options{Table: TableName("try"), Own: true})
	if err != nil {
		return false, err
	}
	example := subject.Key{Addr: netip.AddrFrom4([4]byte{192, 0, 2, 1})}
	err = errors.Join(g.update(Plan{Guarded: []subject.Key{example}, NodePorts: ports}), g.Close())
	return g.Owned(), err
}

// Table returns the name of both tables.
func (g *Guard) Table() string { return g.conn.table }

// Owned reports whether the tables are locked against other processes.
func (g *Guard) Owned() bool { return g.layout.owned }

// PortID returns the netlink port that marks the guard's own changes in the kernel's events.
func (g *Guard) PortID() uint32 { return g.conn.sock.PID() }

// Ports returns the part of the guard that filters single TCP ports.
func (g *Guard) Ports() *Ports { return g.ports }

// Start installs the tables, and reports whether it adopted those of an earlier process. Adopted
// subjects stay live for no longer than before, and adopted holds stay in force. The function
// tracking must report whether the kernel tracks any connection.
func (g *Guard) Start(p Plan, tracking func() bool) (adopted bool, err error) {
	g.configured, g.tracking = p, tracking
	tables, err := g.conn.tables()
	if err != nil {
		return false, err
	}
	copied, err := g.isCopy()
	if err != nil {
		return false, err
	}
	if len(tables) != 2 || copied {
		return false, g.Install()
	}
	return true, g.adopt()
}

func (g *Guard) adopt() (err error) {
	if g.former, err = g.readFormer(); err != nil {
		g.log.Warn("can't read the previous daemon's nftables guard; VIPs that are no longer configured are not removed", "err", err)
	}
	if g.onFormer != nil {
		g.onFormer(g.Former())
	}
	if err := g.ports.adoptHolds(g.plan().Guarded); err != nil {
		return err
	}
	// Install first dissolves an inherited pool, which uses the sets of the earlier process.
	if g.layout.guardsTargets, _, err = g.conn.findSet(g.layout.targets.pooled); err != nil {
		return err
	}
	return g.Install()
}

// readFormer lists the addresses that the kernel's tables guard and the configuration lacks.
func (g *Guard) readFormer() (former []subject.Key, err error) {
	found := map[subject.Key]bool{}
	for _, kind := range []sets{g.layout.four, g.layout.six, g.layout.local} {
		err := g.conn.elements(kind.guarded, func(s subject.Key, _ time.Duration) { found[s] = true })
		if err != nil && !errors.Is(err, unix.ENOENT) { // an older release may lack the set
			return nil, err
		}
	}
	for _, s := range g.configured.Guarded {
		delete(found, s)
	}
	return slices.Collect(maps.Keys(found)), nil
}

// Former lists the addresses that only the earlier process was configured with. They may still be
// on a link, so they stay guarded until ForgetFormer.
func (g *Guard) Former() []subject.Key { return slices.Clone(g.former) }

// ForgetFormer stops guarding the addresses that Former lists.
func (g *Guard) ForgetFormer() error {
	g.former = nil
	return g.Install()
}

// plan returns the configured plan, extended by the former addresses.
func (g *Guard) plan() Plan {
	p := g.configured
	p.Guarded = slices.Concat(g.former, p.Guarded)
	return p
}

// Check reports whether the tables are as they were installed. It is cheap while no ruleset
// changes. Intact tables get the rules for translated connections here, once those are needed.
func (g *Guard) Check() (intact bool, err error) {
	if intact, err = g.baseline.intact(); intact && !g.guardsNAT {
		err = g.guardNAT()
	}
	return intact, err
}

// Install writes the tables again, for example after another program removed or altered them.
func (g *Guard) Install() error {
	copied, err := g.isCopy()
	if err != nil {
		return err
	}
	install := g.update
	if copied {
		g.log.Warn("the firewall loaded a saved copy of the nftables guard; replacing it", "table", g.Table())
		install = g.replace
	}
	if err := install(g.plan()); err != nil {
		return err
	}
	return g.guardNAT()
}

// update creates or takes over the tables, and writes their content in one transaction. Live
// subjects stay live for no longer than before. All others are closed from then on.
func (g *Guard) update(p Plan) error {
	if err := g.claimTables(g.addTables); err != nil {
		return err
	}
	g.baseline.invalidate()
	g.live.forgetPool()
	if err := g.live.dissolve(); err != nil { // the new rules may have no pool
		return err
	}
	g.use(p)
	var b batch
	if err := errors.Join(g.removeStaleChains(&b), g.ports.removeStaleHolds(&b)); err != nil {
		return err
	}
	g.addContent(&b)
	if err := g.conn.commit(&b); err != nil {
		if len(p.NodePorts) > 0 {
			err = fmt.Errorf("%w; %s", err, nodePortNeeds)
		}
		return fmt.Errorf("nftables table %s: %w (the kernel needs nftables for inet and arp with fib: CONFIG_NF_TABLES_INET, "+
			"CONFIG_NF_TABLES_ARP, CONFIG_NFT_FIB_INET; to remove another program's table of that name: nft delete table inet %[1]s; nft delete table arp %[1]s)",
			g.Table(), err)
	}
	return g.recordBaseline()
}

// isCopy reports whether nft created one of the tables. People save their firewall with "nft list
// ruleset", which lists the guard too, and loading that file creates a copy. A copy has no owner
// and its live elements belong to an old permit, so nothing of it may be adopted.
//
// nft stores user data with each set that it creates. No release of this package does that for a
// set of IPv4 addresses.
func (g *Guard) isCopy() (bool, error) {
	for _, set := range []*nftables.Set{g.layout.four.guarded, g.layout.arpFour.guarded} {
		if _, hasUserData, err := g.conn.findSet(set); hasUserData || err != nil {
			return hasUserData, err
		}
	}
	return false, nil
}

// replace deletes the tables and installs closed ones in one transaction, so that no packet passes
// in between. An update would not do: the kernel gives no owner to a table that was created without
// one.
func (g *Guard) replace(p Plan) error {
	present, err := g.conn.tables()
	if err != nil {
		return err
	}
	g.use(p)
	g.live.forgetPool()
	err = g.claimTables(func(b *batch) {
		for _, t := range []*nftables.Table{g.layout.inet, g.layout.arp} {
			if _, is := present[byte(t.Family)]; is {
				b.deleteTable(t)
			}
		}
		g.addTables(b)
		g.addContent(b)
	})
	if err != nil {
		return err
	}
	return g.recordBaseline()
}

// use prepares all parts for tables that are about to be rewritten with a plan.
func (g *Guard) use(p Plan) {
	g.layout.use(p)
	g.layout.rewrites = len(p.NodePorts) > 0 && !g.keepHeaders && g.conn.mayRewrite()
	g.baseline.invalidate()
	g.ports.forgetTemporary()
}

// claimTables commits a transaction that creates the tables or takes them over. It does so as their
// owner if that is wanted and possible, and otherwise without an owner.
func (g *Guard) claimTables(fill func(*batch)) error {
	transaction := func() error {
		var b batch
		fill(&b)
		return g.conn.commit(&b)
	}
	wanted := g.layout.owned
	err := transaction()
	denied := errors.Is(err, unix.EPERM) || errors.Is(err, unix.EACCES)
	if err != nil && !denied && wanted {
		g.layout.owned = false // the kernel is older, or the tables were created without an owner
		err = transaction()
	}
	if err == nil {
		return nil
	}
	g.layout.owned = wanted
	if owned, listErr := g.conn.anyFlag(tableOwner); denied && listErr == nil && owned {
		return fmt.Errorf("nftables table %s is owned by another process: a daemon of the same cluster runs in this network namespace; stop it first", g.Table())
	}
	return fmt.Errorf("nftables table %s: %w", g.Table(), err)
}

// addTables queues the empty tables. Tables that exist keep their content.
func (g *Guard) addTables(b *batch) {
	b.addTable(g.layout.inet, g.layout.tableFlags())
	b.addTable(g.layout.arp, g.layout.tableFlags())
}

// addContent queues the sets, chains and rules of both tables. Live elements stay as they are.
func (g *Guard) addContent(b *batch) {
	fixed := g.layout.fixed()
	all := slices.AppendSeq(g.layout.timed(), maps.Keys(fixed))
	if g.layout.pools() {
		all = append(all, g.layout.poolSets()...)
	}
	for _, s := range all {
		b.addSet(s)
	}
	g.layout.replaceCopyTables(b)
	for _, c := range g.chains() {
		b.emptyChain(c) // not the whole table: the NAT chains must work until guardNAT runs
	}
	ruleWriter{g.layout, b}.addRules()
	g.ports.addHoldRules(b)
	for set, subjects := range fixed {
		b.flushSet(set)
		b.addElements(set, subjects)
	}
}

// chains lists the chains that addContent writes.
func (g *Guard) chains() []*nftables.Chain { return append(g.layout.chains(), g.ports.holdChains()...) }

// removeStaleChains queues the removal of the chains that only an earlier configuration needed.
func (g *Guard) removeStaleChains(b *batch) error {
	present, err := g.conn.inetChains()
	for _, c := range append(g.layout.nodePortChains(), g.layout.balancedIn, g.layout.balancedOut) {
		if slices.Contains(present, c.Name) && !slices.Contains(g.layout.chains(), c) {
			b.deleteChain(c)
		}
	}
	return err
}

// natRetryPause is the time between two attempts to install NAT rules that the kernel refuses.
const natRetryPause = time.Minute

// guardNAT writes the rules for translated connections. It uses one transaction, so that no packet
// slips through. If the kernel refuses them, the rest of the guard still works.
//
// A rule that looks at connections makes the kernel track all of them. Nodes without NAT must not
// pay for that, so the rules wait until something is tracked anyway. Every NAT rule causes that.
func (g *Guard) guardNAT() error {
	now := g.clock()
	if now < g.retryNAT || !g.guardsNAT && !g.tracking() {
		return nil
	}
	var b batch
	ruleWriter{g.layout, &b}.replaceNATRules()
	err := g.conn.commit(&b)
	if g.guardsNAT = err == nil; err != nil {
		g.retryNAT = now + natRetryPause
		g.log.Warn("connections that NAT rules translate are not guarded: if this daemon dies, containers may keep answering on the VIPs",
			"error", fmt.Errorf("nftables table %s: %w", g.Table(), err), "needs", "CONFIG_NFT_CT")
	}
	return g.recordBaseline()
}

func (g *Guard) recordBaseline() error {
	chains := g.chains()
	if g.guardsNAT {
		chains = append(chains, g.layout.natChains()...)
	}
	return g.baseline.record(chains)
}

// Arm makes subjects live: all of them, or none if it fails. After ErrGone the caller may read the
// guard back and retry with new entries.
func (g *Guard) Arm(entries []Entry) error { return g.live.arm(entries) }

// Shut closes the guard for subjects, whether they were live or not. It returns ErrGone if the
// tables are missing.
func (g *Guard) Shut(subjects []subject.Key) error { return g.live.shut(subjects) }

// ReadBack asks the kernel which subjects are live.
func (g *Guard) ReadBack() (Live, error) { return g.live.readBack() }

// DissolvePool gives each live subject its own element, as a release without pools expects.
func (g *Guard) DissolvePool() error { return g.live.dissolve() }

// OnlyCluster reports whether no other cluster has tables in this network namespace.
func (g *Guard) OnlyCluster() (bool, error) { return g.conn.onlyCluster() }

// Remove deletes the tables.
func (g *Guard) Remove() error {
	var b batch
	b.deleteTable(g.layout.inet)
	b.deleteTable(g.layout.arp)
	g.layout.removeCopyTables(&b)
	g.baseline.invalidate()
	if err := g.conn.commit(&b); err != nil && !errors.Is(err, ErrGone) {
		return fmt.Errorf("delete nftables table %s: %w", g.Table(), err)
	}
	return nil
}

// Close closes the socket. The tables stay, and live subjects time out.
func (g *Guard) Close() error { return g.conn.close() }
