package db_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
)

// cluster is the three members of a sweep.
type cluster struct {
	*bed
	trap atomic.Pointer[trap] // of the running round

	state   healthyState // in which the round began
	strayed bool         // the round's procedure took another course than intended
	remarks []string     // for the round's line
}

// newCluster starts the servers, and clients that write to the first. It doesn't run db init.
func newCluster(t *testing.T, o options) *cluster {
	binary, err := buildWithPoints()
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{bed: newMachines(t, withPoints{binary: binary}, o)}
	c.state = healthyState{primary: c.servers[0], standby: c.servers[1], third: c.servers[2]}
	for _, node := range c.servers {
		c.listen(node)
	}
	c.must(c.startServers())
	if _, is := c.engine.(mySQL); is { // otherwise the empty servers would count as primaries
		c.mustDo(c.state.standby, "SET GLOBAL read_only = ON")
		c.mustDo(c.state.third, "SET GLOBAL read_only = ON")
	}
	c.startClients()
	c.must(c.gathered(c.state.primary))
	c.testFences()
	return c
}

// startClients commits about 25 rows a second. More would only take the servers' processor time.
func (c *cluster) startClients() {
	ctx, stop := context.WithCancel(context.Background())
	l := &load{stop: stop, read: map[int64]time.Time{}, refused: map[string]int{}}
	c.load = l
	for range 2 {
		l.start(ctx, c.bed, client{dial: time.Second, answer: c.answer, pause: 80 * time.Millisecond}, lab.VIP.String())
	}
	for _, node := range c.servers {
		n, _ := lab.NodeNamed(node)
		l.start(ctx, c.bed,
			client{past: true, server: node, dial: time.Second, answer: c.answer, pause: 400 * time.Millisecond}, n.Addr.String())
		l.done.Go(func() { c.probe(ctx, l, node, 200*time.Millisecond) })
	}
}

// play runs one round, and checks the cluster. It reports whether the round's fault was injected.
func (c *cluster) play(p procedure, r sweepRound) (reached []visit, hit bool) {
	c.strayed = false
	if p.prepare != nil {
		p.prepare(c)
	}
	trap := newTrap(c.state, r)
	c.trap.Store(trap)
	defer trap.disarm()
	p.run(c)
	state := c.awaitRecovery()
	reached, hit, err := trap.disarm()
	c.must(err)
	if hit { // perhaps during that wait
		state = c.awaitRecovery()
	}
	c.checkEveryMember()
	c.checkOnePrimary()
	if c.t.Failed() {
		c.t.FailNow()
	}
	c.state = state
	for _, node := range c.servers {
		if old, _ := filepath.Glob(c.file(node, "data-extra-*-auto")); len(old) > 0 { // the pattern is valid
			c.remarks = append(c.remarks, node+" was rebuilt automatically")
		}
	}
	c.deleteKeptFiles()
	return reached, hit
}

// awaitRecovery waits until every member has a new write, and the cluster is protected. The write
// comes first, because a status may be from before the fault.
func (c *cluster) awaitRecovery() (state healthyState) {
	c.t.Helper()
	c.eventually("all members replicate, and the cluster is protected", func() (err error) {
		c.must(c.trap.Load().failure())
		if err := c.newWriteArrives(); err != nil {
			return err
		}
		if state, err = c.reportedByAll(); err != nil {
			return err
		}
		return c.onlyWritable(state.primary)
	})
	return state
}

// newWriteArrives fails unless a client's next write through the VIP soon is on every member.
func (c *cluster) newWriteArrives() error {
	from, lacking := now(), slices.Clone(c.servers)
	err := errors.New("no write through the VIP is acknowledged")
	for ; time.Since(from) < 3*time.Second; time.Sleep(50 * time.Millisecond) {
		acks := c.ackedSince(from)
		i := slices.IndexFunc(acks, func(a ack) bool { return !a.past && a.sent.After(from) })
		if i < 0 {
			continue
		}
		if _, err = c.do(lacking[0], fmt.Sprint("SELECT id FROM shop.orders WHERE id = ", acks[i].id)); err != nil {
			time.Sleep(100 * time.Millisecond)
		} else if lacking = lacking[1:]; len(lacking) == 0 {
			return nil
		}
	}
	return errors.Join(errors.New("a new write is not on every member"), err)
}

func (c *cluster) onlyWritable(primary string) error {
	for _, node := range c.servers {
		if readOnly, err := c.do(node, c.engine.say(closed)...); err != nil {
			return err
		} else if (readOnly == "0") != (node == primary) {
			return fmt.Errorf("the primary is %s, but read-only is %s on %s", primary, readOnly, node)
		}
	}
	return nil
}

// checkEveryMember looks for every row that was ever acknowledged or read. The members must also
// agree on the writes that got no answer.
func (c *cluster) checkEveryMember() {
	c.t.Helper()
	c.mu.Lock()
	acks, read, unanswered := slices.Clone(c.acks), maps.Clone(c.read), slices.Clone(c.doubts)
	c.mu.Unlock()
	c.eventually("every member has every row", func() error {
		var first rows
		for _, node := range c.servers {
			have := c.rows(node)
			if err := have.check(node, acks, read); err != nil {
				return err
			}
			if first == nil {
				first = have
			}
			if i := slices.IndexFunc(unanswered, func(id int64) bool { return have[id] != first[id] }); i >= 0 {
				return fmt.Errorf("only one of %s and %s has row %d", c.servers[0], node, unanswered[i])
			}
		}
		return nil
	})
}

// operate runs a person's command. If it fails after the fault, the person waits for the server and
// repeats it. Nothing else is done to help.
func (c *cluster) operate(node string, args ...string) {
	c.t.Helper()
	_, err := c.ask(node, args...)
	if err == nil {
		return
	}
	if !c.trap.Load().awaitFault() {
		c.t.Fatal(err)
	}
	if *stories {
		c.t.Log(err)
	}
	c.must(c.trap.Load().failure())
	c.must(c.up(node))
	repeats := 0
	c.eventually("repeating the command is enough", func() error {
		repeats++
		_, err := c.ask(node, args...)
		if args[1] == "rebuild" && c.databaseStatus(node).Primary == node { // its source died, and it has taken over
			return nil
		} else if err != nil {
			time.Sleep(time.Second)
		}
		return err
	})
	c.remarks = append(c.remarks, fmt.Sprintf("repeats on %s: %d", node, repeats))
}

// startUnmanaged starts a server that solevip doesn't manage, as its unit would after a crash.
func (c *cluster) startUnmanaged(node string) error {
	start := []string{private + "/server", "start"}
	if _, err := os.Stat(c.file(node, "data", "standby.signal")); err != nil && c.isPostgreSQL() {
		start = append(start, "-c", "cluster_name="+node) // with any option, it isn't made a standby
	}
	return c.awaited("the server of "+node+" starts", func() bool {
		if _, err := c.do(node, "SELECT 1"); err == nil {
			return true
		}
		// It exits if anything of the killed server is left, and writes its pid file late.
		if all, _ := filepath.Glob("/proc/[0-9]*"); !slices.ContainsFunc(all, func(process string) bool {
			return c.worksInData(node, process)
		}) {
			_, _ = c.RunOn(c.t.Context(), node, start...) // a failure shows as a server that doesn't answer
		}
		time.Sleep(time.Second)
		return false
	})
}
