package daemon_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/vrrp"
)

func (c *cluster) switchover(on, to string) (api.SwitchoverAnswer, error) {
	return c.machine[on].running.Switchover(c.t.Context(), api.SwitchoverRequest{Group: "db", To: to})
}

// says fails unless an error and its hint hold these words.
func (c *cluster) says(err error, words ...string) {
	c.t.Helper()
	if err == nil {
		c.t.Fatalf("no error, want one about %q", words)
	}
	text := err.Error()
	if e, ok := errors.AsType[*api.Error](err); ok {
		text += "; " + e.Hint
	}
	for _, w := range words {
		if !strings.Contains(text, w) {
			c.t.Errorf("%q does not say %q", text, w)
		}
	}
}

func TestSwitchover(t *testing.T) {
	for _, on := range []string{"db1", "db2"} {
		t.Run("asked on "+on, func(t *testing.T) {
			story(t, func(t *testing.T, c *cluster) {
				c.held()
				began := c.now()
				a, err := c.switchover(on, "")
				if err != nil {
					t.Fatal(err)
				}
				c.want("answer", a.From+" -> "+a.To, "db1 -> db2")
				c.want("epoch", a.Epoch, uint64(2))
				c.awaitFrom(began, "db2 announces db", 100*time.Millisecond)
				down, _ := c.tape.find("db1 unbinds db", began)
				up, _ := c.tape.find("db2 binds db", began)
				if outage := up - down; outage > 20*time.Millisecond {
					t.Errorf("outage %v", outage)
				}
				c.want("shots", c.tape.count("db2 shoots"), 0)
			})
		})
	}
}

func TestSwitchoverIsRefused(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		_, err := c.switchover("db1", "db3")
		c.says(err, `"db3" is not a member`)
		_, err = c.machine["db1"].running.Switchover(t.Context(), api.SwitchoverRequest{Group: "mail"})
		c.says(err, `no group is called "mail"`)
		c.kill("db2")
		time.Sleep(2 * takeover)
		_, err = c.switchover("db1", "db2")
		c.says(err, "db2 is not responding", "start its daemon")
		_, err = c.switchover("db1", "")
		c.says(err, "no other member of group db is alive")
		c.want("next", c.db("db1").Next, "")
	})
}

func TestSwitchoverToTheHolderIsDoneAlready(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		a, err := c.switchover("db2", "db1")
		if err != nil || a != (api.SwitchoverAnswer{Group: "db", From: "db1", To: "db1", Epoch: 1}) {
			t.Errorf("%+v, %v", a, err)
		}
		c.want("moves", c.tape.count("ledger db2: move"), 0)
	})
}

// A machine whose boot was declared dead has a daemon that runs: to start it would help nobody.
func TestSwitchoverToAFencedBootSaysThatItIsToReboot(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		c.kill("db2")
		time.Sleep(2 * takeover)
		if err := c.machine["db1"].running.FenceConfirm(t.Context(), api.ConfirmRequest{Node: "db2", Operator: "ann", Reason: "unplugged"}); err != nil {
			t.Fatal(err)
		}
		c.start("db2")
		time.Sleep(takeover)
		_, err := c.switchover("db1", "db2")
		c.says(err, "db2 was fenced, or confirmed dead", "reboot db2")
	})
}

func TestSwitchoverThatTimesOutIsTakenBack(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.hook = func(ctx context.Context, _, stage string, _ hook.Facts) error {
			if stage == "demote" {
				<-ctx.Done() // it never ends by itself
				return context.Cause(ctx)
			}
			return nil
		}
		c.held()
		_, err := c.switchover("db2", "db2")
		c.says(err, "not done after 19s", "being cancelled")
		c.await("ledger db2: move", interval)
		if next := c.ledger.record().Groups["db"].Next; next != "" {
			t.Errorf("it may still move to %s", next)
		}
		c.want("up on db1", c.upOn("db1"), true)
	})
}

func TestSwitchoverOfAnOperatorWhoLeavesIsTakenBack(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.hook = func(_ context.Context, _, stage string, _ hook.Facts) error {
			if stage == "demote" {
				time.Sleep(time.Second)
			}
			return nil
		}
		c.held()
		ctx, leave := context.WithCancel(t.Context())
		time.AfterFunc(100*time.Millisecond, leave)
		_, err := c.machine["db2"].running.Switchover(ctx, api.SwitchoverRequest{Group: "db", To: "db2"})
		c.says(err, "was not done")
		time.Sleep(50 * time.Millisecond)
		if next := c.ledger.record().Groups["db"].Next; next != "" {
			t.Errorf("it may still move to %s", next)
		}
	})
}

func TestSwitchoverWithoutAnswerIsUnknownAndTakenBack(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.unplanned = true
		c.hook = func(ctx context.Context, _, stage string, _ hook.Facts) error {
			if stage == "demote" {
				<-ctx.Done() // else the move would be done before it is taken back
			}
			return nil
		}
		c.held()
		r := c.machine["db2"].running.replica
		r.set(mute)
		failed := make(chan error, 1)
		go func() {
			_, err := c.switchover("db2", "db2")
			failed <- err
		}()
		time.Sleep(50 * time.Millisecond)
		c.want("agreed, and the answer lost: next", c.ledger.record().Groups["db"].Next, "db2")
		r.set(reachable)
		c.says(<-failed, "outcome is unknown")
		time.Sleep(50 * time.Millisecond)
		c.want("next", c.ledger.record().Groups["db"].Next, "")
	})
}

func TestConfirm(t *testing.T) {
	confirm := func(c *cluster, node string) error {
		return c.machine["db2"].running.FenceConfirm(c.t.Context(), api.ConfirmRequest{Node: node, Operator: "ann", Reason: "saw it burn"})
	}
	stuck := func(c *cluster) { // db1 has died, and no device can prove it
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerUnknown })
		c.held()
		c.kill("db1")
		c.await("ledger db2: report", 3*takeover)
	}
	advert := vrrp.Advert{Version: vrrp.V3, VRID: 50, Priority: 200, Interval: time.Second}

	t.Run("frees the group when nothing is heard", func(t *testing.T) {
		story(t, func(t *testing.T, c *cluster) {
			stuck(c)
			time.Sleep(takeover)
			c.machine["db1"].kernel.forget()
			if err := confirm(c, "db1"); err != nil {
				t.Fatal(err)
			}
			c.await("db2 binds db epoch 2", interval)
			f := c.status("db2").Fences[0]
			c.want("fence", f.Evidence+", "+f.Method+", "+f.Detail, "operator-attested, operator ann, saw it burn")
			c.want("who said so, and why", f.Operator+", "+f.Reason, "ann, saw it burn")
		})
	})
	t.Run("is refused after a beat", func(t *testing.T) {
		story(t, func(t *testing.T, c *cluster) {
			c.held()
			c.says(confirm(c, "db1"), "db1 shows signs of life", "the last lease renewal was")
		})
	})
	t.Run("is refused after an advert", func(t *testing.T) {
		story(t, func(t *testing.T, c *cluster) {
			stuck(c)
			time.Sleep(takeover)
			c.machine["db2"].running.links[0].inbox <- heard{advert, c.machine["db1"].address}
			synctest.Wait()
			c.says(confirm(c, "db1"), "signs of life", "a VRRP advert for db was heard from 10.0.0.1")
		})
	})
	t.Run("is refused after an advert for its group from an unknown address", func(t *testing.T) {
		story(t, func(t *testing.T, c *cluster) {
			stuck(c)
			time.Sleep(takeover)
			c.machine["db2"].running.links[0].inbox <- heard{advert, c.machine["db1"].address.Next().Next()}
			synctest.Wait()
			c.says(confirm(c, "db1"), "signs of life", "10.0.0.3", "find the sender")
			time.Sleep(takeover) // it falls silent: no dead end
			c.machine["db1"].kernel.forget()
			if err := confirm(c, "db1"); err != nil {
				t.Error(err)
			}
		})
	})
	t.Run("ignores a stranger that the operator names, but never the node itself", func(t *testing.T) {
		story(t, func(t *testing.T, c *cluster) {
			stuck(c)
			time.Sleep(takeover)
			db1, db2 := c.machine["db1"].address, c.machine["db2"].running
			ignoring := func(addresses string) error {
				db2.links[0].inbox <- heard{advert, db1.Next().Next()}
				synctest.Wait()
				return db2.FenceConfirm(t.Context(), api.ConfirmRequest{Node: "db1", Operator: "ann", Reason: "unplugged", IgnoreAdvertsFrom: addresses})
			}
			c.says(ignoring("10.0.0.9"), "add --ignore-adverts-from 10.0.0.3")
			db2.links[0].inbox <- heard{advert, db1}
			c.says(ignoring("10.0.0.1,10.0.0.3"), "a VRRP advert for db was heard from 10.0.0.1")
			time.Sleep(takeover)
			c.machine["db1"].kernel.forget()
			if err := ignoring("10.0.0.3"); err != nil {
				t.Fatal(err)
			}
			c.await("db2 binds db epoch", 3*takeover)
			c.want("the record", c.status("db2").Fences[0].Reason, "unplugged (ignoring adverts from 10.0.0.3)")
		})
	})
	t.Run("is refused while its machine answers", func(t *testing.T) {
		story(t, func(t *testing.T, c *cluster) {
			stuck(c)
			time.Sleep(takeover)
			c.answers["db1"] = true
			c.says(confirm(c, "db1"), "signs of life", "responds on the cluster port")
		})
	})
	t.Run("is refused for a node that nobody knows", func(t *testing.T) {
		story(t, func(t *testing.T, c *cluster) {
			c.held()
			c.says(confirm(c, "db9"), `knows no node "db9"`)
		})
	})
	t.Run("without an answer its outcome is unknown", func(t *testing.T) {
		story(t, func(t *testing.T, c *cluster) {
			stuck(c)
			time.Sleep(takeover)
			c.machine["db2"].running.replica.set(silent)
			began := c.now()
			c.says(confirm(c, "db1"), "outcome is unknown")
			if took := c.now() - began; took > ttl {
				t.Errorf("it took %v to say so", took)
			}
		})
	})
	t.Run("that nobody took has changed nothing", func(t *testing.T) {
		story(t, func(t *testing.T, c *cluster) {
			stuck(c)
			time.Sleep(takeover)
			c.machine["db2"].running.replica.set(leaderless)
			c.says(confirm(c, "db1"), "nothing has changed", "no leader")
		})
	})
}

func TestFenceTestNeverShoots(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		checks, err := c.machine["db2"].running.FenceTest(t.Context(), api.FenceTestRequest{Node: "db1", Operator: "ann"})
		if err != nil || len(checks) != 1 || checks[0].Power != "on" {
			t.Errorf("%v, %v", checks, err)
		}
		_, err = c.machine["db2"].running.FenceTest(t.Context(), api.FenceTestRequest{Node: "db2", Operator: "ann"})
		c.says(err, "does not fence itself")
		_, err = c.machine["db2"].running.FenceTest(t.Context(), api.FenceTestRequest{Node: "db9", Operator: "ann"})
		c.says(err, "no fence device is configured")
		c.want("shots", c.tape.count("db2 shoots"), 0)
	})
}

func TestDeviceOfAnotherMachineShootsNobody(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		says := func(identity string) { c.machine["db1"].bmc.set(func(b *bmc) { b.says = identity }) }
		test := func(replaced bool) (string, string) {
			t.Helper()
			checks, err := c.machine["db2"].running.FenceTest(t.Context(), api.FenceTestRequest{Node: "db1", Operator: "ann", Replaced: replaced})
			if err != nil || len(checks) != 1 {
				t.Fatalf("%v, %v", checks, err)
			}
			return checks[0].Recorded, checks[0].Error
		}
		warnings := func() error { return errors.New(strings.Join(c.status("db2").Warnings, "; ")) }
		says("uuid-1")
		c.held()
		time.Sleep(time.Minute)
		c.says(warnings(), "the fence devices of db1 have not been verified", "solevip fence test db1")
		recorded, problem := test(false)
		c.want("recorded", recorded+problem, "recorded")
		recorded, problem = test(false)
		c.want("recorded", recorded+problem, "as recorded")
		by := c.ledger.record().Devices["db1"]["bmc db1"]
		c.want("operator", by.Operator+" on "+by.By, "ann on db2")

		says("uuid-2") // its address is another machine's now
		time.Sleep(time.Minute)
		c.says(warnings(), "group db is unprotected", "may cut another machine", "uuid-1", "uuid-2")
		c.says(errors.New(strings.Join(c.status("db2").Groups[0].Unprotected, "; ")), "no fence device of db1 works")
		_, problem = test(false)
		c.says(errors.New(problem), "may cut another machine")
		c.kill("db1")
		time.Sleep(5 * takeover)
		c.want("shots", c.tape.count("db2 shoots"), 0)
		c.want("up on db2", c.upOn("db2"), false)
		c.want("outcome", c.status("db2").Fences[0].Outcome, "unknown")

		recorded, problem = test(true) // it was replaced: somebody looked
		c.want("recorded", recorded+problem, "recorded, instead of uuid-1")
		c.await("db2 binds db epoch 2", time.Minute)
		c.want("shots", c.tape.count("db2 shoots"), 1)
	})
}

// TestExchangedDevicesShootNobody has the addresses of both devices exchanged in the file, and
// nobody runs a fence test before the holder dies.
func TestExchangedDevicesShootNobody(t *testing.T) {
	uuids := map[string]string{"db1": "4c4c4544-0034-5910-8052-b4c04f4d3331", "db2": "4c4c4544-0034-5910-8052-b4c04f4d3332"}
	says := func(c *cluster, of func(node string) string) {
		for node := range uuids {
			c.machine[node].bmc.set(func(b *bmc) { b.says = uuids[of(node)] })
		}
	}
	test := func(t *testing.T, c *cluster) api.DeviceCheck {
		t.Helper()
		checks, err := c.machine["db2"].running.FenceTest(t.Context(), api.FenceTestRequest{Node: "db1", Operator: "ann"})
		if err != nil || len(checks) != 1 {
			t.Fatalf("%v, %v", checks, err)
		}
		return checks[0]
	}
	other := func(node string) string { return map[string]string{"db1": "db2", "db2": "db1"}[node] }
	itself := func(node string) string { return node }
	story(t, func(t *testing.T, c *cluster) {
		c.alter = func(node string, o *daemon.Options) { o.UUID = uuids[node] }
		says(c, other)
		c.held()
		time.Sleep(time.Second)
		c.says(errors.New(strings.Join(c.status("db2").Warnings, "; ")), "group db is unprotected", "the fence device controls db2, not db1", "fencing.db1")
		c.kill("db1")
		time.Sleep(5 * takeover)
		c.want("shots", c.tape.count("db2 shoots"), 0)
		c.says(errors.New(test(t, c).Error), "the fence device controls db2, not db1")

		says(c, itself) // corrected
		c.await("db2 binds db epoch 2", time.Minute)
	})
	t.Run("and what was recorded then is replaced", func(t *testing.T) {
		story(t, func(t *testing.T, c *cluster) {
			says(c, other)
			c.held()
			c.want("recorded", test(t, c).Recorded, "recorded") // by a release that knew no better
			c.alter = func(node string, o *daemon.Options) { o.UUID = uuids[node] }
			says(c, itself)
			for _, node := range []string{"db1", "db2"} {
				c.kill(node)
				c.start(node)
			}
			time.Sleep(time.Minute)
			is := test(t, c)
			c.want("recorded", is.Recorded+is.Error, "recorded, instead of "+uuids["db2"])
		})
	})
}

// TestTwoNodesDontShareABMC has the addresses of both nodes' devices lead to one machine, as after a slip in the file.
func TestTwoNodesDontShareABMC(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.ledger.rec.Devices = nil
		c.held()
		for _, m := range []string{"db1", "db2"} {
			c.machine[m].bmc.set(func(b *bmc) { b.says = "4c4c4544-0034-5910-8052-b4c04f4d3332" })
		}
		test := func(on, node string) api.DeviceCheck {
			t.Helper()
			checks, err := c.machine[on].running.FenceTest(t.Context(), api.FenceTestRequest{Node: node, Operator: "ann"})
			if err != nil || len(checks) != 1 {
				t.Fatalf("%v, %v", checks, err)
			}
			return checks[0]
		}
		first := test("db1", "db2")
		c.want("recorded", first.Recorded+first.Error, "recorded")
		time.Sleep(time.Second)
		second := test("db2", "db1")
		c.want("recorded", second.Recorded, "not recorded")
		c.says(errors.New(second.Error), "4c4c4544", "bmc db2 of db2", "the address isn't that machine's")
		c.want("db1's devices in the ledger", len(c.ledger.record().Devices["db1"]), 0)
	})
}

// Right after its start a daemon has seen nothing of the ledger yet, and must not take the devices
// for unknown ones.
func TestFenceTestRightAfterAStartKnowsWhatIsRecorded(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.machine["db1"].bmc.set(func(b *bmc) { b.says = "uuid-1" })
		c.held()
		for _, want := range []string{"recorded", "as recorded"} {
			checks, err := c.machine["db2"].running.FenceTest(t.Context(), api.FenceTestRequest{Node: "db1", Operator: "ann"})
			if err != nil || len(checks) != 1 {
				t.Fatalf("%v, %v", checks, err)
			}
			c.want("recorded", checks[0].Recorded+checks[0].Error, want)
			c.kill("db2")
			c.start("db2")
		}
	})
}

// When the file had the addresses of two devices exchanged, what was recorded then must not keep
// the right ones out.
func TestDevicesAreRecordedAgainAfterACorrection(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		const own = "4c4c4544-0034-5910-8052-b4c04f4d3332"
		c.held()
		c.machine["db1"].bmc.set(func(b *bmc) { b.says = own })
		record := arbiter.Identify{Node: "db1", Target: "db2", Device: "a former address", Identity: own, Operator: "ann"}
		if _, err := c.machine["db1"].running.replica.Propose(t.Context(), record); err != nil {
			t.Fatal(err)
		}
		for _, replaced := range []bool{false, true} {
			checks, err := c.machine["db2"].running.FenceTest(t.Context(), api.FenceTestRequest{Node: "db1", Operator: "ann", Replaced: replaced})
			if err != nil || len(checks) != 1 {
				t.Fatalf("%v, %v", checks, err)
			}
			if replaced {
				c.want("recorded", checks[0].Recorded+checks[0].Error, "recorded")
			} else {
				c.says(errors.New(checks[0].Error), "a former address of db2", "solevip fence test db1 --replaced")
			}
		}
	})
}

func TestBrokenFencePathIsShownBeforeItIsNeeded(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerUnknown })
		c.held()
		s := c.status("db2")
		if ok := s.Nodes[0].FencePathOK; ok == nil || *ok {
			t.Error("the path to db1 is not shown as broken")
		}
		c.says(errors.New(strings.Join(s.Warnings, "; ")), "group db is unprotected", "no route to host", "solevip fence test db1")
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerOn })
		time.Sleep(time.Minute)
		if ok := c.status("db2").Nodes[0].FencePathOK; ok == nil || !*ok {
			t.Error("the path to db1 is not shown as mended")
		}
	})
}

func TestFenceUnderWayIsNoBrokenPath(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		c.machine["db1"].bmc.set(func(b *bmc) { b.takes = 4 * time.Second })
		time.Sleep(59*time.Second - 2*takeover)
		c.kill("db1")
		c.await("db2 binds db epoch 2", time.Minute)
		if ok := c.status("db2").Nodes[0].FencePathOK; ok == nil || !*ok {
			t.Error("a check that a fence cut short counts as a broken path")
		}
	})
}

func TestStatusSaysWhenItCannotTell(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.warnings = []string{"cluster.insecure: no TLS"}
		c.held()
		c.want("exit code", c.status("db1").ExitCode(), api.ExitHeld)
		c.machine["db1"].running.replica.set(silent)
		c.want("exit code", c.status("db1").ExitCode(), api.ExitCantTell)
		c.says(errors.New(strings.Join(c.status("db1").Warnings, "; ")), "cluster.insecure", "no leader is known")
		c.machine["db1"].running.replica.set(reachable)
		time.Sleep(interval)
	})
}

func TestWatchStreamsChanges(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.start("db1")
		c.await("db1 announces db", 3*takeover)
		ctx, leave := context.WithCancelCause(t.Context())
		var seen []string
		ended := make(chan error, 1)
		go func() {
			ended <- c.machine["db1"].running.Watch(ctx, func(s api.Status) error {
				quorum := "no quorum"
				if s.Quorum {
					quorum = "quorum"
				}
				seen = append(seen, s.Groups[0].Role+", "+quorum)
				return nil
			})
		}()
		synctest.Sleep(10 * time.Second)
		before := len(seen)
		if before == 0 || seen[before-1] != "holder, quorum" {
			t.Fatalf("it saw %q", seen)
		}
		synctest.Sleep(2 * ttl)
		c.want("news while only ages and deadlines change", len(seen), before)
		c.machine["db1"].running.replica.set(silent) // no record comes, and yet it is news
		synctest.Sleep(time.Second)
		c.want("after the ledger was lost", seen[len(seen)-1], "holder, no quorum")
		c.machine["db1"].running.replica.set(reachable)
		time.Sleep(2 * time.Second)
		gone := errors.New("the operator has left")
		leave(gone)
		c.want("end", <-ended, gone)
	})
}

func TestWatchEndsWithTheDaemon(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.start("db1")
		ended := make(chan error, 1)
		go func() {
			ended <- c.machine["db1"].running.Watch(t.Context(), func(api.Status) error { return nil })
		}()
		time.Sleep(ttl)
		d := c.machine["db1"].running
		if err := c.stop("db1"); err != nil {
			t.Fatal(err)
		}
		c.says(<-ended, "the daemon is stopping")
		_, err := d.Status(t.Context())
		c.says(err, "the daemon is stopping")
	})
}

func TestForeignAdvertRaisesOneAlarmAndChangesNothing(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		foreign := c.segment.link("rogue", c.machine["db2"].address.Next())
		for range 200 { // three minutes, and more than an alarm's minute
			if err := foreign.Send(vrrp.Advert{Version: vrrp.V3, VRID: 50, Priority: 254, Interval: time.Second}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		c.want("times that it came up", len(c.machine["db1"].kernel.history()), 1)
		c.want("up", c.upOn("db1"), true)
		var alarms int
		for _, w := range c.status("db1").Warnings {
			if strings.Contains(w, "10.0.0.3 advertises this group at priority 254") {
				alarms++
			}
		}
		c.want("alarms in the status", alarms, 1)
		c.want("alarms that are notified", c.tape.count("db1 notifies alarm: group db: 10.0.0.3 advertises this group at priority 254"), 1)
		time.Sleep(time.Minute)
		if w := c.status("db1").Warnings; len(w) > 0 {
			t.Errorf("a minute after: %q", w)
		}
	})
}

func TestVRRPCutMovesNothing(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		c.segment.set(true)
		time.Sleep(time.Minute)
		c.want("times that it came up", len(c.machine["db1"].kernel.history()), 1)
		c.want("shots", c.tape.count("db2 shoots"), 0)
		c.want("reason", c.db("db2").Reason, "db1 holds the group and renews its lease")
		if w := strings.Join(c.status("db2").Warnings, "\n"); !strings.Contains(w, "db1 renews its lease and keeps the VIP, but its VRRP adverts don't reach db2") {
			t.Errorf("the status doesn't say why nothing moves: %q", w)
		}
		c.want("warnings of the holder", len(c.status("db1").Warnings), 0)
		c.want("protection", c.db("db2").Protection, string(arbiter.ProtectFence))
	})
}

// A device that reads off while its node runs is at the wrong outlet: a fence would find db1 "already off".
func TestDeviceThatIsOffWhileItsNodeRunsProvesNothing(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.ledger.rec.Devices = nil
		c.machine["db1"].bmc.set(func(b *bmc) { b.power, b.says = fence.PowerOff, "uuid-1" })
		c.held()
		time.Sleep(2 * ttl)
		c.says(errors.New(strings.Join(c.status("db2").Warnings, "; ")), "group db is unprotected", "the fence device reports off, but db1 is running")
		checks, err := c.machine["db2"].running.FenceTest(t.Context(), api.FenceTestRequest{Node: "db1", Operator: "ann"})
		if err != nil || len(checks) != 1 {
			t.Fatalf("%v, %v", checks, err)
		}
		c.says(errors.New(checks[0].Error), "the fence device reports off, but db1 is running")
		c.want("recorded", len(c.ledger.record().Devices["db1"]), 0)

		// Nor does it prove anything when db1 falls silent: an operator, or the right outlet, ends that.
		c.kill("db1")
		time.Sleep(time.Minute)
		c.want("db2 up", c.upOn("db2"), false)
		c.says(errors.New(c.db("db2").Reason), "reported power off while the node was running")
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerOn })
		c.await("db2 binds db epoch", time.Minute)
	})
}

// Machines that are switched on one after the other: the first reads the second's device just before it has power.
func TestDeviceThatWasOffJustBeforeItsNodeBootedIsBelieved(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		device := c.machine["db1"].bmc
		device.set(func(b *bmc) { b.power = fence.PowerOff })
		c.start("db2")
		time.Sleep(ttl / 2)
		device.set(func(b *bmc) { b.power = fence.PowerOn })
		c.start("db1")
		time.Sleep(3 * takeover)
		c.want("warnings", strings.Join(c.status("db2").Warnings, "; "), "")
	})
}

// While an attempt to fence uses the devices they are busy, and not broken.
func TestFenceTestDuringAFenceSaysSo(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		c.machine["db1"].bmc.set(func(b *bmc) { b.stuck = true })
		c.kill("db1")
		c.await("db2 shoots db1", 2*takeover)
		_, err := c.machine["db2"].running.FenceTest(t.Context(), api.FenceTestRequest{Node: "db1", Operator: "ann"})
		c.says(err, "db1 is being fenced", "try again")
		c.want("unprotected", len(c.db("db2").Unprotected), 0)
	})
}

// A device that proved its node off works, whatever the check before said.
func TestFenceThatWorkedFixesThePath(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerUnknown })
		c.held()
		c.want("unprotected", len(c.db("db2").Unprotected), 1)
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerOn })
		c.kill("db1")
		c.await("db2 binds db epoch 2", 2*takeover)
		s := c.status("db2")
		c.want("unprotected afterwards", len(s.Groups[0].Unprotected), 0)
		p := s.Nodes[0].FencePaths[0]
		c.want("device", p.Device+" "+p.Power+" "+p.Error, "bmc db1 off ")
	})
}

// A node that is really off is no wrong outlet.
func TestDeviceOfANodeThatIsOffIsHealthy(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		if _, err := c.fenceOff("db1", "db2", false); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute)
		c.want("unprotected", len(c.status("db1").Groups[0].Unprotected), 0)
	})
}

// switchable is a database server that is only open or closed.
type switchable struct {
	database.Driver
	writable atomic.Bool
}

func (s *switchable) Check(context.Context) dbstate.State {
	return dbstate.State{Up: true, RunID: "life", Writable: s.writable.Load()}
}
func (s *switchable) CatchUp(ctx context.Context) (dbstate.State, error) { return s.Check(ctx), nil }
func (s *switchable) Promote(context.Context, bool) error                { s.writable.Store(true); return nil }
func (s *switchable) Demote(context.Context, bool) error                 { s.writable.Store(false); return nil }
func (s *switchable) Follow(context.Context, dbstate.Peer, bool) error   { return nil }

func (s *switchable) CommitHeartbeat(context.Context, dbstate.Heartbeat) (string, error) {
	return "", errors.ErrUnsupported
}
func (s *switchable) LastHeartbeat(context.Context) (dbstate.Heartbeat, error) {
	return dbstate.Heartbeat{}, nil
}
func (s *switchable) Progress(context.Context) (database.Progress, error) {
	return database.Progress{}, errors.ErrUnsupported
}
func (s *switchable) Backlog(context.Context) (dbstate.Backlog, error) {
	return dbstate.Backlog{}, errors.ErrUnsupported
}
func (s *switchable) Abilities() database.Abilities   { return database.Abilities{} }
func (s *switchable) Expect(dbstate.Expected)         {}
func (s *switchable) Stopped() dbstate.Stop           { return dbstate.Stop{} }
func (s *switchable) AwaitExit(context.Context) error { return errors.ErrUnsupported }
func (s *switchable) TestDisks(context.Context) error { return nil }
func (s *switchable) Drain(context.Context) error     { return nil }

// acceptLoss asks db2 to choose a node as the primary, or with "" to forget the database.
func (c *cluster) acceptLoss(to string) {
	c.t.Helper()
	if err := c.machine["db2"].running.AcceptLoss(c.t.Context(), api.AcceptLossRequest{Group: "db", To: to, Operator: "ann", Reason: "test"}); err != nil {
		c.t.Fatal(err)
	}
	time.Sleep(3 * takeover)
}

// detached begins with a database that db1 writes to, and detaches it on one node.
func (c *cluster) detached(on string) map[string]*switchable {
	c.t.Helper()
	servers := map[string]*switchable{"db1": {}, "db2": {}}
	c.alter = func(node string, o *daemon.Options) {
		if s := servers[node]; s != nil {
			o.Groups[0].Database = &daemon.Database{Server: s, Peers: []dbstate.Peer{{Node: "db1"}, {Node: "db2"}}, CloseWithin: time.Second}
		}
	}
	c.start("db1", "db2")
	time.Sleep(3 * takeover)
	c.acceptLoss("db1")
	if err := c.machine[on].running.Detach(c.t.Context(), api.DetachRequest{Group: "db", Operator: "ann"}); err != nil {
		c.t.Fatal(err)
	}
	time.Sleep(takeover)
	return servers
}

func TestADaemonWithoutAQuorumClosesOnlyAnAttachedServer(t *testing.T) {
	for name, attached := range map[string]bool{"detached": false, "forgotten on another node, and set up again": true} {
		t.Run(name, func(t *testing.T) {
			story(t, func(t *testing.T, c *cluster) {
				servers := c.detached("db1")
				if attached {
					c.acceptLoss("")
					c.acceptLoss("db1")
				}
				c.want("open", servers["db1"].writable.Load(), true)
				c.kill("db1")
				primary := &switchable{} // the killed daemon goes on with the other one
				primary.writable.Store(true)
				servers["db1"] = primary
				withServers := c.alter
				c.alter = func(node string, o *daemon.Options) {
					withServers(node, o)
					o.Ledger.(*replica).set(silent)
				}
				c.start("db1")
				time.Sleep(ttl)
				c.want("open without a lease", primary.writable.Load(), !attached)
				c.want("advice to run db init", strings.Contains(strings.Join(c.status("db1").Warnings, "\n"), "not set up"), false)
				c.kill("db1")
			})
		})
	}
}

func TestADetachThatIsHalfDoneIsReported(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		servers := c.detached("db2")
		warns := func(node, of string) bool {
			time.Sleep(takeover)
			return strings.Contains(strings.Join(c.status(node).Warnings, "\n"), of)
		}
		c.want("a warning", warns("db1", "detached") || warns("db2", "detached"), false)
		servers["db1"].writable.Store(false) // it restarted, and its unit still has it start closed
		c.want("a closed writer is reported", warns("db1", "accepts no writes"), true)
		servers["db2"].writable.Store(true)
		c.want("a second writer is reported", warns("db2", "although db1 is the primary"), true)
		c.kill("db1")
		delete(servers, "db1")
		c.start("db1")
		c.want("a file without database: is reported", warns("db1", "put database: back"), true)
	})
}
