package db_test

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
)

// procedure is something that solevip does in several steps, with a way to cause it.
type procedure struct {
	name  string
	kinds kinds
	// roles are the members to interrupt, each with a pattern for its points; "" is all.
	roles map[soakTarget]string
	// prepare may be nil. Nothing is interrupted before run.
	prepare, run func(*cluster)
	varies       bool // its points depend on timing, so two runs look for them
	fresh        bool // each round needs a cluster on which db init has not run
}

// procedures run side by side, each on a cluster of its own.
func procedures() []procedure {
	type roles = map[soakTarget]string
	return []procedure{
		{name: "init-primary", kinds: onAll, roles: roles{thePrimary: `.*\.(init|restart|promote)\..*`},
			run: (*cluster).initPrimary, fresh: true},
		{name: "init-standby", kinds: onAll, roles: roles{theStandby: ""}, prepare: (*cluster).reinstallStandby,
			run: (*cluster).initStandby},
		{name: "rebuild", kinds: onAll, roles: roles{theStandby: "", thePrimary: `.*\.send\..*`},
			run: (*cluster).rebuildStandby},
		{name: "replica-ahead", kinds: onAll, roles: roles{theReplica: ""}, run: (*cluster).failOverBehindReplica},
		// PostgreSQL rebuilds no replica that is ahead, but one whose rewind was interrupted.
		{name: "rewind-rebuild", kinds: onPostgreSQL, roles: roles{thePrimary: `.*\.(rebuild|exchange)\..*`},
			prepare: (*cluster).interruptRewind, run: func(*cluster) {}},
		{name: "failover", kinds: onAll, roles: roles{theStandby: "", theReplica: ""}, run: (*cluster).failOver,
			varies: true},
		{name: "switchover", kinds: onAll, roles: roles{thePrimary: "", theStandby: ""}, run: (*cluster).switchOver},
		{name: "detach", kinds: onAll, roles: roles{thePrimary: "", theStandby: ""}, run: (*cluster).detachAndAttach},
		{name: "rewind", kinds: onAll, roles: roles{thePrimary: ""}, run: (*cluster).rejoinWithTail, varies: true},
		// A PostgreSQL primary that rejoins without a rewind passes no further point.
		{name: "rejoin", kinds: onMariaDB | onMySQL, roles: roles{thePrimary: ""}, run: (*cluster).rejoin,
			varies: true},
		{name: "replacement", kinds: onAll, roles: roles{thePrimary: "", theStandby: "", theReplica: ""},
			run: (*cluster).replaceStandby},
		{name: "restart", kinds: onAll, roles: roles{thePrimary: `.*\.(promote|disable-sync)\..*`},
			prepare: (*cluster).preventFailover, run: (*cluster).restartPrimary},
	}
}

func (c *cluster) crashPrimary() { c.must(c.killProcess(c.serverPID(c.state.primary))) }

func (c *cluster) failOver() { c.crashPrimary() }

// rejoin crashes the primary with commits that the standby has, and its own engine hasn't. MariaDB
// truncates those, and must fetch them again. That also befalls acknowledged commits, but not with a
// redo log in memory.
func (c *cluster) rejoin() {
	defer c.dropPackets(fromReplicas, c.state.standby)()
	c.crashAndHoldPrimary()
}

// rejoinWithTail crashes the primary with commits that no other member has.
func (c *cluster) rejoinWithTail() {
	defer c.dropPackets(toReplicas, c.state.standby, c.state.third)()
	c.crashAndHoldPrimary()
}

// crashAndHoldPrimary lets the former primary go on when the third member is the standby.
func (c *cluster) crashAndHoldPrimary() {
	defer c.trap.Load().hold(c.state.primary)()
	c.crashPrimary()
	if c.awaitFailover() {
		c.await(c.state.third+" is the standby", func() bool {
			return c.databaseStatus(c.state.standby).Standby == c.state.third
		})
	}
}

// interruptRewind returns when the former primary's daemon is back, and has yet to claim its rebuild.
func (c *cluster) interruptRewind() {
	trap := newTrap(c.state,
		sweepRound{at: place{role: thePrimary, point: "postgresql.rewind.rewound"}, fault: killDaemon})
	c.trap.Store(trap)
	if c.rejoinWithTail(); !c.strayed {
		c.await("the rewind is interrupted", trap.awaitFault)
	}
	c.must(trap.failure())
}

// failOverBehindReplica leaves the third member with commits that the new primary lacks. PostgreSQL
// rewinds it, and the others rebuild it automatically.
func (c *cluster) failOverBehindReplica() {
	defer c.dropPackets(toReplicas, c.state.standby)()
	c.crashPrimary()
	c.awaitFailover()
}

// awaitFailover returns false if the standby was dropped before the crash, as on a busy machine.
func (c *cluster) awaitFailover() bool {
	c.await("the standby takes over, or is dropped", func() bool {
		d := c.databaseStatus(c.state.standby)
		c.strayed = d.Primary != c.state.standby
		return !c.strayed || d.Primary != "" && d.Standby != c.state.standby
	})
	return !c.strayed
}

// These match packets on the primary, given the other members' addresses and the server's port.
const (
	toReplicas   = "hook postrouting priority 0; ip daddr { %s } tcp sport %s"
	fromReplicas = "hook prerouting priority 0; ip saddr { %s } tcp dport %s"
)

// dropPackets makes the primary's commits wait. It returns when each client has begun another write,
// and well before the standby would be replaced.
func (c *cluster) dropPackets(match string, members ...string) (heal func()) {
	var addresses []string
	for _, node := range members {
		n, _ := lab.NodeNamed(node)
		addresses = append(addresses, n.Addr.String())
	}
	nft := func(commands string) {
		_, err := c.RunOn(c.t.Context(), c.state.primary, "nft", commands)
		c.must(err)
	}
	nft(fmt.Sprintf("table ip sweep { chain c { type filter "+match+" drop; }; }", strings.Join(addresses, ", "),
		c.engine.port()))
	time.Sleep(100 * time.Millisecond)
	return func() { nft("add table ip sweep; delete table ip sweep") } // a reboot may have removed it
}

func (c *cluster) switchOver() {
	c.eventually("the standby is ready for a switchover", func() error {
		_, err := c.ask(c.state.third, "switchover", group, "--to", c.state.standby, "--dry-run")
		return err
	})
	c.operate(c.state.third, "switchover", group, "--to", c.state.standby)
}

func (c *cluster) replaceStandby() {
	_, err := c.ask(c.state.third, "node", "standby", c.state.standby, "--reason", "sweep", "--yes")
	if !c.trap.Load().awaitFault() { // otherwise the command has begun the replacement, and only waited
		c.must(err)
	}
	c.await("a member that is in service has replaced the standby", func() bool {
		d := c.databaseStatus(c.state.standby)
		return mayTakeOver(d, c.state.third) || d.Primary == c.state.third
	})
	c.succeeds(c.state.third, "node", "online", c.state.standby)
}

func (c *cluster) preventFailover() {
	for _, node := range []string{c.state.third, c.state.standby} {
		c.mustAsk(node, "node", "standby", node, "--reason", "sweep", "--yes")
	}
	c.await("the primary knows that no member may take over", func() bool {
		s, err := c.Status(c.t.Context(), c.state.primary)
		return err == nil && lab.GroupOf(s).Verdict.Successor == ""
	})
}

// restartPrimary has the primary promoted again after a crash.
func (c *cluster) restartPrimary() {
	c.crashPrimary()
	c.takenBy(c.state.primary)
	for _, node := range []string{c.state.standby, c.state.third} {
		c.succeeds(node, "node", "online", node)
	}
}

func (c *cluster) rebuildStandby() { c.operate(c.state.standby, "db", "rebuild", group, "--yes") }

func (c *cluster) initPrimary() {
	for _, node := range c.servers {
		c.operate(node, "db", "init", group, "--yes")
	}
}

// reinstallStandby gives a member a new, empty server.
func (c *cluster) reinstallStandby() {
	node := c.state.standby
	c.must(c.SignalDaemon(node, syscall.SIGKILL))
	c.must(c.Kill(node))
	c.must(os.RemoveAll(c.file(node, "data")))
	c.install(node)
	c.must(c.Respawn(node))
	c.must(c.up(node))
	c.await(c.state.third+" is the standby", func() bool { return mayTakeOver(c.databaseStatus(node), c.state.third) })
}

func (c *cluster) initStandby() { c.operate(c.state.standby, "db", "init", group, "--yes") }

// detachAndAttach checks that the detached servers replicate. Only db detach is interrupted.
func (c *cluster) detachAndAttach() {
	inOrder := []string{c.state.primary, c.state.standby, c.state.third}
	for _, node := range inOrder {
		c.operate(node, "db", "detach", group, "--yes")
	}
	_, _, err := c.trap.Load().disarm()
	c.must(err)
	c.must(c.up(inOrder...))
	// With a control program, MariaDB's option file is the operator's. It has read_only, so a crash
	// after the last step needs the command once more.
	if _, is := c.engine.(mariaDB); is && c.onlyWritable(c.state.primary) != nil {
		c.mustAsk(c.state.primary, "db", "detach", group, "--yes")
	}
	c.eventually("the detached servers replicate", func() error {
		if err := c.onlyWritable(c.state.primary); err != nil {
			return err
		}
		return c.newWriteArrives()
	})
	c.checkEveryMember()
	for _, node := range inOrder {
		c.mustAsk(node, "db", "init", group, "--yes")
	}
}
