package daemon_test

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/daemon"
)

// The file is changed while the holder's daemon is dead, and its lease runs out.
func TestANodeGivesBackWhatItsFileHasNoMore(t *testing.T) {
	for name, change := range map[string]func(o *daemon.Options){
		"the group is gone":        func(o *daemon.Options) { o.Groups = nil },
		"it is another node's now": func(o *daemon.Options) { o.Groups[0].Member = false },
	} {
		t.Run(name, func(t *testing.T) {
			demote := script(t)
			story(t, func(t *testing.T, c *cluster) {
				c.alter = func(_ string, o *daemon.Options) { o.Groups[0].Demote.Path = demote }
				c.start("db1")
				c.await("db1 announces db", 3*takeover)
				c.kill("db1")
				time.Sleep(takeover)
				c.alter = func(node string, o *daemon.Options) {
					if node == "db1" {
						change(o)
					}
				}
				from := c.now()
				c.start("db1", "db2")
				c.awaitFrom(from, "db1 demote db epoch 1", takeover)
				c.awaitFrom(from, "db2 announces db", 10*takeover)
				time.Sleep(time.Minute)
				c.want("shots", c.tape.count("db2 shoots"), 0)
			})
		})
	}
}

// The same where the state directory was lost as well, or the daemon was in another container.
func TestANodeAnswersForWhatItsFileHasNoMore(t *testing.T) {
	for name, next := range map[string]string{"state directory lost": "i2.7.d3", "new container": "i2.9.d1"} {
		t.Run(name, func(t *testing.T) {
			demote := script(t)
			story(t, func(t *testing.T, c *cluster) {
				incarnation, groups := "i1.7.d1", 1
				c.alter = func(node string, o *daemon.Options) {
					o.Exclusive, o.Boot.Incarnation, o.Groups[0].Demote.Path = true, "i1.8.d2", demote
					if node == "db1" {
						o.Boot.Incarnation, o.Groups = incarnation, o.Groups[:groups]
					}
				}
				c.held()
				c.kill("db1")
				incarnation, groups = next, 0
				from := c.now()
				c.start("db1")
				c.awaitFrom(from, "db1 demote db epoch 1", 2*takeover)
				c.awaitFrom(from, "db2 announces db", 2*takeover)
				time.Sleep(time.Minute)
				c.want("shots", c.tape.count("db2 shoots"), 0)
				c.want("groups on db1", len(c.status("db1").Groups), 0)
			})
		})
	}
}

// The next daemon is killed, too: before it has heard of the ledger, or before it may answer for a former one of another container.
func TestWhatIsToBeGivenBackIsNotForgotten(t *testing.T) {
	for name, next := range map[string]string{"no ledger": "i1.7.d1", "new container": "i2.9.d1"} {
		t.Run(name, func(t *testing.T) {
			demote := script(t)
			story(t, func(t *testing.T, c *cluster) {
				incarnation, groups := "i1.7.d1", 1
				c.alter = func(node string, o *daemon.Options) {
					o.Exclusive, o.Boot.Incarnation, o.Groups[0].Demote.Path = true, "i1.8.d2", demote
					if node == "db1" {
						o.Boot.Incarnation, o.Groups = incarnation, o.Groups[:groups]
					}
				}
				c.held()
				c.kill("db1")
				incarnation, groups = next, 0
				c.start("db1")
				if name == "no ledger" {
					c.machine["db1"].running.replica.set(silent)
				}
				time.Sleep(time.Second)
				c.kill("db1")
				from := c.now()
				c.start("db1")
				c.awaitFrom(from, "ledger db1: release db", 2*takeover)
				c.awaitFrom(from, "db2 announces db", 2*takeover)
				c.want("shots", c.tape.count("db2 shoots"), 0)
			})
		})
	}
}

// The group's addresses are in another group of the new file, which a peer holds.
func TestANodeGivesBackWhatWasMergedIntoAPeersGroup(t *testing.T) {
	demote := script(t)
	story(t, func(t *testing.T, c *cluster) {
		c.alter = func(node string, o *daemon.Options) {
			if o.Groups[0].Demote.Path = demote; node == "db2" {
				o.Groups[0].Name, o.Groups[0].Unique = "web", []string{"10.0.0.101"}
				o.Groups[0].Instances = nil
			}
		}
		c.start("db1", "db2")
		c.await("db1 announces db", 3*takeover)
		c.await("db2 announces web", 3*takeover)
		c.kill("db1")
		time.Sleep(takeover)
		c.alter = func(_ string, o *daemon.Options) {
			o.Groups[0].Name, o.Groups[0].Unique = "web", []string{"10.0.0.100", "10.0.0.101"}
			o.Groups[0].Instances = nil
		}
		if err := c.leave("db2", time.Second, "web"); err != nil {
			t.Fatal(err)
		}
		c.start("db2")
		time.Sleep(takeover)
		c.want("reason", c.db("db2").Reason, "holding, without 10.0.0.100, which db1 has in group db; if db1 is certainly off: solevip fence confirm db1")
		from := c.now()
		c.start("db1")
		released := c.awaitFrom(from, "ledger db1: release db", takeover)
		c.awaitFrom(released, "ledger db2: assign 10.0.0.100 10.0.0.101 to web", 2*interval)
		time.Sleep(interval)
		c.want("reason", c.db("db2").Reason, "holding")
		c.want("groups on db1", len(c.status("db1").Groups), 1)
	})
}

// The former hook knows all that the former group had, also where the new file makes two groups of it.
func TestTheFormerHookDemotesAGroupThatWasSplit(t *testing.T) {
	demote := script(t)
	story(t, func(t *testing.T, c *cluster) {
		file := func(groups map[string][]string) {
			c.alter = func(_ string, o *daemon.Options) {
				all := o.Groups[:1]
				for _, name := range slices.Sorted(maps.Keys(groups)) {
					g := o.Groups[0]
					g.Name, g.Unique, g.Instances, g.Demote.Path = name, groups[name], nil, demote
					all = append(all, g)
				}
				o.Groups = all[1:]
			}
		}
		file(map[string][]string{"both": {"10.0.0.100", "10.0.0.101"}})
		c.start("db1")
		c.await("db1 announces both", 3*takeover)
		c.kill("db1")
		time.Sleep(takeover)
		file(map[string][]string{"one": {"10.0.0.100"}, "two": {"10.0.0.101"}})
		from := c.now()
		c.start("db1")
		c.awaitFrom(from, "db1 binds one epoch 2", 3*takeover)
		c.awaitFrom(from, "db1 binds two epoch 2", 3*takeover)
		var got []string
		for _, line := range c.tape.ordered("db1 demote", "ledger db1: release") {
			got = append(got, strings.Join(strings.Fields(line)[:4], " "))
		}
		if diff := cmp.Diff([]string{"db1 demote both epoch", "ledger db1: release both"}, got); diff != "" {
			t.Error(diff)
		}
	})
}

// Without the former hook nobody can say that the service is demoted. That must not cost the node its power.
func TestAGroupWhoseHookIsGoneIsNotGivenBack(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.start("db1")
		c.await("db1 announces db", 3*takeover)
		c.kill("db1")
		time.Sleep(takeover)
		file := func(groups int) {
			c.alter = func(node string, o *daemon.Options) {
				if node == "db1" {
					o.Groups = o.Groups[:groups]
				}
			}
		}
		file(0)
		c.start("db1", "db2")
		time.Sleep(time.Minute)
		c.want("shots", c.tape.count("db2 shoots"), 0)
		c.want("releases", c.tape.count("ledger db1: release"), 0)
		if told := strings.Join(c.status("db1").Warnings, "\n"); !strings.Contains(told, "previous configuration and run solevip reload") {
			t.Errorf("nothing says what helps: %s", told)
		}
		file(1)
		from := c.now()
		c.replace("db1")
		c.awaitFrom(from, "ledger db1: release db", takeover)
		c.isHeld(from)
	})
}

// script is a hook that exists.
func script(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "demote")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	return path
}
