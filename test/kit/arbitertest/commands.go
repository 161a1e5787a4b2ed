package arbitertest

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/solevip/solevip/arbiter"
)

// These versions of the ledger brought commands, which the histories of older ledgers don't have.
const (
	withData    = 2
	withCycles  = 3
	withUnclean = 3
	withOwe     = 6
)

// Commands makes commands up: such as a daemon would propose seeing a record, and now and then one
// that is wrong in some detail, for the refusals.
type Commands struct {
	Rand   *rand.Rand
	Nodes  []string
	Groups []string
	// Databases says that there is one behind the first group. Then most takes of that group are refused.
	Databases bool
}

// NewCommands makes commands from a seed, for the suite's nodes and two groups.
func NewCommands(seed uint64) *Commands {
	return &Commands{Rand: rand.New(rand.NewPCG(seed, 1)), Nodes: Nodes, Groups: []string{"mysql", "nfs"}}
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

// Next is a command in the name of any node.
func (c *Commands) Next(r arbiter.Record) arbiter.Command { return c.For(pick(c.Rand, c.Nodes), r) }

// For is a command in the name of a node that sees the record.
func (c *Commands) For(node string, r arbiter.Record) arbiter.Command {
	self := r.Nodes[node].Boot
	if self.IsZero() || r.Nodes[node].Fenced || c.one(25) {
		return c.register(node, r)
	}
	if f, ok := c.proved(self, r); ok && c.one(3) {
		return arbiter.ReportPowerOn{Boot: c.boot(self), Target: f.Target, On: c.one(2), Method: f.Method, Group: f.Group, Epoch: f.Epoch, At: 11}
	}
	if left := r.LeftTo(self, map[string]string{"mysql": "", "nfs": ""}); len(left) > 0 && c.one(2) {
		return arbiter.Succeed{Boot: c.boot(self), Groups: left}
	}
	if cmd := c.database(self, r); cmd != nil {
		return cmd
	}
	if cmd := c.cycle(self, r); cmd != nil {
		return cmd
	}
	if cmd := c.owed(self, r); cmd != nil {
		return cmd
	}
	switch c.Rand.IntN(15) {
	case 0, 1, 2:
		renewal := arbiter.Renew{
			Boot: c.boot(self), Seen: c.number(r.Nodes[node].Renewals), Down: pick(c.Rand, []string{"", "mysql"}),
			Ineligible: c.words(r, "mysql\tthe check is bad\n"), Machine: c.machine(node, r), Servers: c.servers(r),
		}
		if r.KnowsProbes() && renewal.Ineligible != "" {
			renewal.Probes = arbiter.Probes(map[string]arbiter.Probe{"mysql": arbiter.Stray})
		}
		if r.KnowsSuccessors() && renewal.Down != "" {
			renewal.Successors = arbiter.SuccessorsNamed(c.target(self, r).Node)
		}
		if r.KnowsFailback() && renewal.Ineligible == "" {
			renewal.Ranks = arbiter.Ranks(map[string]arbiter.Rank{"mysql": {Priority: uint8(renewal.Seen)}}, nil)
		}
		if r.KnowsPlatforms() && renewal.Down == "" {
			renewal.Platform = arbiter.Virtual
		}
		return renewal
	case 3, 4:
		return c.take(self, r)
	case 5:
		return c.release(self, r)
	case 6:
		return c.clear(self, r)
	case 7, 8:
		return c.intent(self, r)
	case 9:
		target := c.target(self, r)
		f, _ := r.OpenFence(target.Node)
		return arbiter.Report{
			Boot: self, Target: target, Group: f.Group, Epoch: f.Epoch, Method: "ipmi", Outcome: pick(c.Rand, []string{"unknown", "not-off", "off"}), At: 7,
		}
	case 10:
		return c.arm(self, r)
	case 11:
		if !r.KnowsAddresses() {
			break
		}
		group := pick(c.Rand, c.Groups)
		g := r.Groups[group]
		return arbiter.Assign{Group: group, Boot: self, Epoch: c.number(g.Epoch), Seen: c.number(r.Nodes[node].Renewals), Addresses: c.addresses(group)}
	}
	return c.rare(node, r)
}

// arm is a watchdog: mostly one that proves something.
func (c *Commands) arm(self arbiter.Boot, r arbiter.Record) arbiter.Command {
	hard := arbiter.Watchdog{Device: "iTCO_wdt", TimeoutMS: 1000, Hard: true}
	soft := arbiter.Watchdog{Device: "Software Watchdog", TimeoutMS: 2000}
	w := pick(c.Rand, []arbiter.Watchdog{hard, hard, hard, soft, {}, {TimeoutMS: -1}})
	return arbiter.Arm{Boot: c.boot(self), Seen: c.number(r.Nodes[self.Node].Renewals), Watchdog: w}
}

// one says yes once in n.
func (c *Commands) one(n int) bool { return c.Rand.IntN(n) == 0 }

// boot is the node's own, or rarely another life's.
func (c *Commands) boot(b arbiter.Boot) arbiter.Boot {
	if c.one(20) {
		b.Incarnation = "incarnation-of-nobody"
	}
	return b
}

// off by one, rarely.
func (c *Commands) number(n uint64) uint64 {
	if c.one(10) {
		return n + 1
	}
	return n
}

func (c *Commands) register(node string, r arbiter.Record) arbiter.Command {
	b := arbiter.Boot{
		Node: node, Kernel: fmt.Sprintf("kernel-%d-%s", c.Rand.IntN(3), node), Incarnation: fmt.Sprintf("incarnation-%d-%s.7", c.Rand.IntN(2), node),
	}
	reg := arbiter.Register{
		Boot: b, Seen: c.number(r.Nodes[node].Renewals), Shared: pick(c.Rand, []string{"", "detail all\nledger.ttl 3s\n"}), Manual: c.one(4),
		Knows: arbiter.Version, Nodes: c.Nodes, Machine: c.machine(node, r),
	}
	reg.UUID = reg.Machine
	return reg
}

// machine is mostly the one that the node was always on.
func (c *Commands) machine(node string, r arbiter.Record) string {
	if !r.KnowsMachines() {
		return ""
	}
	return pick(c.Rand, []string{"machine-of-" + node, "machine-of-" + node, "another machine", arbiter.UnknownMachine, ""})
}

func (c *Commands) take(self arbiter.Boot, r arbiter.Record) arbiter.Command {
	group := pick(c.Rand, c.Groups)
	t := arbiter.Take{Group: group, Boot: c.boot(self), Protection: pick(c.Rand, []arbiter.Protection{arbiter.ProtectFence, arbiter.ProtectLease}), Seen: arbiter.See(r, group)}
	certain := []arbiter.Evidence{arbiter.Released, arbiter.NewBoot, arbiter.PowerOffVerified}
	t.Accept = pick(c.Rand, []arbiter.Accept{"", "", arbiter.AcceptOf(certain...), arbiter.AcceptOf(append(certain, arbiter.WatchdogAssumed)...)})
	if r.KnowsMachines() && c.one(4) {
		t.Accept = pick(c.Rand, []arbiter.Accept{
			arbiter.AcceptOf(arbiter.Released, arbiter.PowerOffVerified), arbiter.AcceptOf(append(certain, arbiter.NewBootAnywhere)...),
		})
	}
	if r.KnowsAddresses() && !c.one(30) {
		t.Addresses = c.addresses(group)
		if from, which := r.InUse(group, t.Addresses); which != "" && c.one(2) {
			t.From, t.Seen = from, arbiter.See(r, from)
		}
	}
	if c.Databases && r.AtLeast(withData) {
		t.RunID = c.runID()
	}
	t.Seen.Renewals, t.Seen.Epoch = c.number(t.Seen.Renewals), c.number(t.Seen.Epoch)
	return t
}

// addresses are mostly the group's own, and sometimes another's as well.
func (c *Commands) addresses(group string) string {
	own := "address-of-" + group
	if c.one(3) {
		return arbiter.Addresses(own, "10.0.0.9")
	}
	return own
}

// words are for people, and in the ledger from version 2 on.
func (c *Commands) words(r arbiter.Record, text string) string {
	if !r.AtLeast(2) || c.one(2) {
		return ""
	}
	return text
}

func (c *Commands) release(self arbiter.Boot, r arbiter.Record) arbiter.Command {
	group := pick(c.Rand, c.Groups)
	release := arbiter.Release{
		Group: group, Boot: self, Epoch: c.number(r.Groups[group].Epoch), Dirty: c.one(3), Why: c.words(r, "the promote hook failed"),
	}
	if r.AtLeast(withUnclean) && release.Why != "" {
		release.MovedTo, release.Unclean = self.Node, "the demote hook failed"
		release.Suspends = r.KnowsFailback() && release.Epoch%3 == 0
	}
	return release
}

// contested is a group that the node holds and that has a suspect, if there is one, or any.
func (c *Commands) contested(self arbiter.Boot, r arbiter.Record) string {
	for _, name := range c.Groups {
		if g := r.Groups[name]; g.Holder == self && !g.Suspect.IsZero() && !c.one(5) {
			return name
		}
	}
	return pick(c.Rand, c.Groups)
}

// target is a boot that the node is fencing, or any other.
func (c *Commands) target(self arbiter.Boot, r arbiter.Record) arbiter.Boot {
	for _, f := range r.Fences {
		if f.State == arbiter.FenceOpen && f.By == self && !c.one(5) {
			return f.Target
		}
	}
	return c.suspect(self, r)
}

// suspect is a boot that the node would fence, or any other.
func (c *Commands) suspect(self arbiter.Boot, r arbiter.Record) arbiter.Boot {
	if s := r.Groups[c.contested(self, r)].Suspect; !s.IsZero() {
		return s
	}
	return r.Nodes[pick(c.Rand, c.Nodes)].Boot
}

func (c *Commands) clear(self arbiter.Boot, r arbiter.Record) arbiter.Command {
	group := c.contested(self, r)
	evidence := pick(c.Rand, []arbiter.Evidence{arbiter.PowerOffVerified, arbiter.PowerOffVerified, arbiter.WatchdogAssumed, arbiter.Expired, arbiter.Released})
	suspect := c.target(self, r)
	if g := r.Groups[group]; g.Promise.Successors != "" {
		suspect, evidence = g.Suspect, arbiter.NewBoot
	}
	return arbiter.Clear{
		Group: group, Boot: self, Epoch: c.number(r.Groups[group].Epoch), Suspect: suspect, Evidence: evidence, Method: "ipmi", At: 5,
		Seen: c.number(r.Nodes[suspect.Node].Renewals), Restore: c.restores(r),
	}
}

func (c *Commands) intent(self arbiter.Boot, r arbiter.Record) arbiter.Command {
	group := c.contested(self, r)
	i := arbiter.Intent{Group: group, Boot: self, Epoch: c.number(r.Groups[group].Epoch), Suspect: r.Groups[group].Suspect, At: 3}
	i.Restore = c.restores(r)
	if f, open := r.OpenFence(i.Suspect.Node); open && c.one(2) {
		i.Rival = arbiter.Rival{Boot: f.By, Renewals: c.number(r.Nodes[f.By.Node].Renewals)}
	}
	return i
}

// proved is a fence in which the node proved another off, or rarely any, that has not been told of since.
func (c *Commands) proved(self arbiter.Boot, r arbiter.Record) (arbiter.Fence, bool) {
	for _, f := range r.Fences {
		by := self
		if c.one(20) {
			by = f.By
		}
		if _, open := r.OpenFence(f.Target.Node); open && !c.one(20) {
			continue
		}
		if _, fresh := r.ProvedOff(by, f.Target); fresh {
			return f, true
		}
	}
	return arbiter.Fence{}, false
}

// failback turns some moves into the commands of a group with preempt.
func failback(r arbiter.Record, m arbiter.Move) arbiter.Command {
	g := r.Groups[m.Group]
	switch {
	case !r.KnowsFailback():
	case m.To == g.Holder.Node:
		return arbiter.SetPin{Node: m.Node, Group: m.Group, Epoch: m.Epoch, Seen: g.Failback.Serial, Pin: arbiter.Pin{Node: m.To}, Resume: m.To == ""}
	case m.To == m.Node:
		m.Failback = arbiter.FailbackRequest{Serial: g.Failback.Serial + 1, Returns: g.Failback.Returns + 1, At: 5}
		if r.KnowsFailovers() && g.Failback.Serial%2 == 1 {
			m.Failback.Failover, m.Failback.Bounces = true, g.Failback.Bounces+1
		}
	case m.To > m.Node:
		m.Pin.Node = m.To
	}
	return m
}

// rare are the commands of operators, and what seldom happens.
func (c *Commands) rare(node string, r arbiter.Record) arbiter.Command {
	group := pick(c.Rand, c.Groups)
	if c.one(3) {
		to := pick(c.Rand, append(slices.Clone(c.Nodes), ""))
		return failback(r, arbiter.Move{Node: node, Group: group, Epoch: c.number(r.Groups[group].Epoch), To: to})
	}
	target := pick(c.Rand, c.Nodes)
	if c.one(4) {
		o := arbiter.Order{Boot: c.boot(r.Nodes[node].Boot), Target: r.Nodes[target].Boot, Seen: c.number(r.Nodes[target].Renewals), Force: c.one(3), Operator: "ops", Reason: "smoke", At: 9}
		if f, open := r.OpenFence(target); open && c.one(2) {
			o.Rival = arbiter.Rival{Boot: f.By, Renewals: c.number(r.Nodes[f.By.Node].Renewals)}
		}
		return o
	}
	if c.one(8) {
		return arbiter.Maintain{Node: node, On: c.one(2), Seen: c.number(r.Maintenance.Serial), ForMS: 1000, Operator: "ops", Reason: "patches", At: 9}
	}
	for _, name := range c.Nodes {
		if r.Nodes[name].Barred && !c.one(4) {
			return arbiter.Unfence{Node: node, Target: r.Nodes[name].Boot, Operator: "ops", At: 9}
		}
	}
	if r.AtLeast(6) && c.one(5) {
		state := pick(c.Rand, []arbiter.DrainState{"", "", arbiter.DrainWaiting, arbiter.DrainRunning})
		if !c.one(4) {
			target = node
		}
		return arbiter.SetDrain{Node: node, Target: target, Seen: c.number(r.Nodes[target].Drain.Serial), State: state}
	}
	if c.one(6) && r.AtLeast(2) {
		return arbiter.OutOfService{Node: node, Target: target, On: r.Nodes[target].OutOfService == "", Operator: "ops", Reason: "disks"}
	}
	if c.one(3) {
		device := pick(c.Rand, []string{"ipmi", "pdu"})
		was := r.Devices[target][device].Identity
		if c.one(4) {
			was += "?"
		}
		return arbiter.Identify{Node: node, Target: target, Device: device, Identity: fmt.Sprint("uuid-", c.Rand.IntN(3)), Was: was, Operator: "ops", At: 9}
	}
	boot := r.Nodes[target].Boot
	if s := r.Groups[group].Suspect; !s.IsZero() && c.one(2) {
		boot = s
	}
	return arbiter.Attest{Node: node, Target: boot, Seen: c.number(r.Nodes[boot.Node].Renewals), Operator: "ops", Reason: "unplugged it", At: 9}
}
