package db_test

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"syscall"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
)

// soakTarget names a node by the role that it has when a step begins.
type soakTarget string

const (
	thePrimary soakTarget = "primary"
	theStandby soakTarget = "standby"
	theReplica soakTarget = "replica" // a third member, in the arbiter's place
	theArbiter soakTarget = "arbiter"
	theCluster soakTarget = "cluster"
)

// soakOutcome is what an action may do to the group.
type soakOutcome int

const (
	nothingMoves soakOutcome = iota
	handsOver                // the primary releases the group, exactly once
	mayFailOver              // without a power-off
	mayFence
)

// soakAction is a fault or a piece of routine work. It repairs only what it broke itself: solevip
// must restart servers, and switch on the machines that it fenced.
type soakAction struct {
	name       string
	targets    []soakTarget
	do         func(s *soak, node string)
	outcome    soakOutcome
	endsDaemon bool // a reload counts, because it replaces the process's memory
	fault      bool
	isJob      bool
	opens      bool // a soak begins with it, and no job runs beside it
}

func soakActions() []soakAction {
	var (
		primary  = []soakTarget{thePrimary}
		standby  = []soakTarget{theStandby}
		third    = []soakTarget{theReplica}
		replicas = []soakTarget{theStandby, theReplica}
		others   = []soakTarget{theStandby, theReplica, theArbiter}
		anyNode  = []soakTarget{thePrimary, theStandby, theReplica, theArbiter}
		cluster  = []soakTarget{theCluster}
	)
	actions := []soakAction{
		{name: "switchover to it", targets: replicas, do: (*soak).switchOverTo, outcome: handsOver},
		{name: "node standby", targets: primary, do: (*soak).takeOutOfService, outcome: handsOver},
		{name: "node standby", targets: replicas, do: (*soak).takeOutOfService},
		{name: "daemon restart", targets: primary, do: (*soak).restartDaemon, outcome: handsOver, endsDaemon: true},
		{name: "daemon restart", targets: others, do: (*soak).restartDaemon, endsDaemon: true},
		{name: "reboot", targets: primary, do: (*soak).reboot, outcome: handsOver, endsDaemon: true},
		{name: "reboot", targets: others, do: (*soak).reboot, endsDaemon: true},
		{name: "reload", targets: cluster, do: (*soak).reloadEach, endsDaemon: true},
		{name: "maintenance", targets: cluster, do: (*soak).maintain},
		{name: "pause for a snapshot", targets: anyNode, do: (*soak).pauseBriefly},
		{name: "rebuild", targets: replicas, do: (*soak).rebuildOnce},
	}
	for _, job := range soakJobs {
		actions = append(actions, soakAction{name: job.name, targets: cluster, isJob: true, do: func(s *soak, _ string) {
			ctx, cancel := context.WithTimeout(s.t.Context(), patience)
			defer cancel()
			s.must(job.run(s, ctx))
		}})
	}
	for _, a := range []soakAction{
		{name: "power cut", targets: primary, do: (*soak).cutPower, outcome: mayFence, endsDaemon: true},
		{name: "power cut", targets: others, do: (*soak).cutPower, endsDaemon: true},
		{name: "power cut", targets: cluster, do: (*soak).cutAllPower, outcome: mayFence, endsDaemon: true},
		{name: "power cut in a switchover", targets: []soakTarget{thePrimary, theStandby}, do: (*soak).cutPowerInSwitchover, outcome: mayFence, endsDaemon: true},
		{name: "isolated", targets: primary, do: (*soak).isolate, outcome: mayFence, endsDaemon: true},
		{name: "isolated", targets: others, do: (*soak).isolate},
		{name: "cut off across a failover and a switchover back", targets: third, do: (*soak).missSwitchoverBack,
			outcome: mayFence, endsDaemon: true, opens: true},
		{name: "cut off across a failover and a failover back", targets: third, do: (*soak).missFailoverBack,
			outcome: mayFence, endsDaemon: true, opens: true},
		{name: "server killed", targets: primary, do: (*soak).killServer, outcome: mayFailOver},
		{name: "server killed", targets: replicas, do: (*soak).killServer},
		{name: "server frozen", targets: primary, do: (*soak).freezeServer, outcome: mayFailOver},
		{name: "server frozen", targets: replicas, do: (*soak).freezeServer},
		{name: "daemon killed", targets: primary, do: (*soak).killDaemon, outcome: mayFence, endsDaemon: true},
		{name: "daemon killed and back at once", targets: anyNode, do: (*soak).crashDaemon, endsDaemon: true},
		{name: "daemon frozen", targets: primary, do: (*soak).freezeDaemon, outcome: mayFence, endsDaemon: true},
		{name: "daemon frozen", targets: others, do: (*soak).freezeDaemon},
		{name: "link to the primary cut", targets: others, do: (*soak).cutLink},
		{name: "link to the primary loses packets", targets: standby, do: (*soak).losePackets},
		{name: "network down, no quorum", targets: cluster, do: (*soak).cutNetwork, outcome: mayFailOver},
	} {
		a.fault = true
		actions = append(actions, a)
	}
	return actions
}

// switchOverTo lets a job end if solevip refuses to switch over beside it.
func (s *soak) switchOverTo(node string) {
	if s.step.during != nil {
		if _, err := s.ask(node, "switchover", group, "--to", node); err == nil {
			return
		}
		s.remark("refused until the job had ended")
		s.background.Wait()
		s.awaitHealthy()
	}
	s.switchover(node)
}

// takeOutOfService accepts an error beside a job, which may delay the move.
func (s *soak) takeOutOfService(node string) {
	if _, err := s.ask(node, "node", "standby", node, "--reason", "soak", "--yes"); s.step.during == nil {
		s.must(err)
	}
	s.goOnWithout(node)
	s.mustAsk(node, "node", "online", node)
}

func (s *soak) endDaemon(node string, sig syscall.Signal) {
	s.must(s.SignalDaemon(node, sig))
	s.await("the daemon on "+node+" has ended", func() bool { return !s.Runs(node) })
}

func (s *soak) restartDaemon(node string) {
	s.endDaemon(node, syscall.SIGTERM)
	s.must(s.Respawn(node))
}

// reboot stops the daemon first, because without systemd it would start a stopped server again.
func (s *soak) reboot(node string) {
	s.endDaemon(node, syscall.SIGTERM)
	if s.step.on != theArbiter {
		ctx, cancel := context.WithTimeout(s.t.Context(), patience)
		defer cancel()
		s.must(s.runTool(ctx, node, private+"/server", "stop",
			s.Binary, "db", "leave", group, "--stopping", "--run-dir", s.RunDir(node), "--config", s.ConfigFile(), "--node", node))
	}
	s.cutPower(node)
}

func (s *soak) reloadEach(string) {
	for _, node := range s.clusterNodes() {
		s.mustAsk(node, "reload")
	}
}

func (s *soak) maintain(string) {
	s.mustAsk(s.before.primary, "maintenance", "on", "--reason", "soak")
	s.awaitNoticed(s.before.standby)
	time.Sleep(s.step.lasts)
	s.mustAsk(s.before.standby, "maintenance", "off")
}

// pauseBriefly stops all processes of a machine for up to a second, as a hypervisor does.
func (s *soak) pauseBriefly(node string) {
	s.must(s.Freeze(node))
	time.Sleep(s.step.lasts / 8)
	s.must(s.Thaw(node))
}

func (s *soak) rebuildOnce(node string) { s.mustAsk(node, "db", "rebuild", group) }

// goOnWithout waits until clients write without a node, and the others report its loss.
func (s *soak) goOnWithout(node string) {
	repair := time.After(s.step.lasts)
	if node == s.before.primary {
		s.takenBy(s.before.standby)
	} else {
		s.awaitNoticed(node)
		s.takenBy(s.before.primary)
	}
	<-repair
}

func (s *soak) cutPower(node string) {
	s.must(s.PowerOff(node))
	s.goOnWithout(node)
	s.must(s.PowerOn(node))
}

func (s *soak) cutAllPower(string) {
	for _, node := range s.clusterNodes() {
		s.must(s.PowerOff(node))
	}
	for _, node := range s.clusterNodes() {
		time.Sleep(s.step.lasts / 4)
		s.must(s.PowerOn(node))
	}
}

// cutPowerInSwitchover expects no writes until the node is back, since it may be the only one with
// every commit.
func (s *soak) cutPowerInSwitchover(node string) {
	var command sync.WaitGroup
	defer command.Wait()
	command.Go(func() { _, _ = s.ask(s.before.third, "switchover", group, "--to", s.before.standby) }) // it may end either way
	time.Sleep(4 * s.step.delay)
	s.must(s.PowerOff(node))
	time.Sleep(s.step.lasts)
	s.must(s.PowerOn(node))
}

func (s *soak) isolate(node string) {
	s.must(s.Cut(s.FromPeers(node)...))
	s.goOnWithout(node)
	s.must(s.Heal())
}

func (s *soak) missSwitchoverBack(node string) {
	s.missMoves(node, func() { s.switchover(s.before.primary) })
}

func (s *soak) missFailoverBack(node string) {
	s.missMoves(node, func() { s.signalServer(s.before.standby, syscall.SIGKILL) })
}

// missMoves cuts the third member off with commits that the standby lacks, until their primary has
// lost the group and got it back. Its daemon is frozen twice: first so that it doesn't replace the
// standby, and at the end so that its server reconnects before solevip can compare it.
func (s *soak) missMoves(node string, moveBack func()) {
	primary, standby := s.before.primary, s.before.standby
	s.must(s.SignalDaemon(node, syscall.SIGSTOP))
	s.awaitSpare(primary, "")
	s.must(s.Cut(lab.Between(primary, standby)...))
	time.Sleep(time.Second)
	s.must(s.Cut(s.FromPeers(node)...))
	s.signalServer(primary, syscall.SIGKILL)
	s.must(s.Heal(lab.Between(primary, standby)...))
	s.must(s.SignalDaemon(node, syscall.SIGCONT))
	s.takenBy(standby)
	ahead, kept := s.rows(node), s.rows(standby)
	maps.DeleteFunc(ahead, func(id int64, _ int) bool { return kept[id] > 0 })
	s.remark(fmt.Sprintf("%s had %d rows that were given up", node, len(ahead)))
	s.await(primary+" may take over", func() bool { return mayTakeOver(s.databaseStatus(standby), primary) })
	moveBack()
	s.takenBy(primary)
	s.await(standby+" may take over", func() bool { return mayTakeOver(s.databaseStatus(primary), standby) })

	s.must(s.SignalDaemon(node, syscall.SIGSTOP))
	s.must(s.Heal())
	time.Sleep(s.step.lasts)
	s.must(s.SignalDaemon(node, syscall.SIGCONT))
	s.awaitHealthy()
	for id := range s.rows(node) {
		if ahead[id] > 0 {
			s.t.Fatalf("the status is healthy, but %s still has the row %d that was given up", node, id)
		}
	}
}

func (s *soak) killServer(node string) {
	s.signalServer(node, syscall.SIGKILL)
	if node == s.before.primary {
		s.takenBy(s.before.standby)
	}
}

// freezeServer leaves a frozen primary to solevip, which must kill it.
func (s *soak) freezeServer(node string) {
	s.signalServer(node, syscall.SIGSTOP)
	s.goOnWithout(node)
	if node != s.before.primary {
		s.must(s.Thaw(node))
	}
}

// getsFenced reports whether solevip answers the loss of a node's daemon with a power cycle.
func (s *soak) getsFenced(node string) bool {
	return node == s.before.primary && s.protection != underLease
}

func (s *soak) killDaemon(node string) {
	s.endDaemon(node, syscall.SIGKILL)
	s.goOnWithout(node)
	if !s.getsFenced(node) {
		s.must(s.Respawn(node))
	}
}

func (s *soak) crashDaemon(node string) {
	s.endDaemon(node, syscall.SIGKILL)
	time.Sleep(200 * time.Millisecond) // the unit's RestartSec
	s.must(s.Respawn(node))
}

func (s *soak) freezeDaemon(node string) {
	s.must(s.SignalDaemon(node, syscall.SIGSTOP))
	s.goOnWithout(node)
	if !s.getsFenced(node) {
		s.must(s.SignalDaemon(node, syscall.SIGCONT))
	}
}

func (s *soak) cutForAWhile(cuts []lab.Cut) {
	s.must(s.Cut(cuts...))
	time.Sleep(s.step.lasts)
	s.must(s.Heal())
}

func (s *soak) cutLink(node string)     { s.cutForAWhile(lab.Between(s.before.primary, node)) }
func (s *soak) losePackets(node string) { s.cutForAWhile(lab.Lossy(s.before.primary, node, 20)) }

func (s *soak) cutNetwork(string) {
	var cuts []lab.Cut
	for _, node := range s.servers {
		cuts = append(cuts, s.FromPeers(node)...)
	}
	s.cutForAWhile(cuts)
}
