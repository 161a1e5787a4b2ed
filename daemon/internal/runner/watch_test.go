package runner_test

import (
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/service"
)

// crash ends an item, and waits until that was noticed.
func (n *node) crash(name string) {
	n.set(name, service.Stopped)
	n.wait(2500 * time.Millisecond)
}

func TestAnItemIsRestartedInPlaceAndThenHandedOver(t *testing.T) {
	play(t, "/disk a | b", func(n *node) {
		n.hold()
		for i := range 4 {
			if i == 2 {
				n.wait(service.RestartWindow)
			}
			n.crash("a")
			n.did("stop b, stop a, start a, start b")
		}
		n.want("restarts", n.state().Items[1].Restarts, 2)
		n.crash("a")
		n.did("")
		n.want("gave up", n.state().GaveUp, "a: the service stopped unexpectedly")
	})
}

func TestTheLastMemberKeepsRestartingWithPauses(t *testing.T) {
	play(t, "a |", func(n *node) {
		n.cond.Successor = false
		n.hold()
		n.fail("start a", errExit)
		n.crash("a")
		n.wait(5 * time.Minute)
		n.drain()
		n.wait(time.Hour)
		n.want("starts in an hour", strings.Count(n.drain(), "start a"), 120)
		n.want("failure", n.state().FailedStart.Detail, "a: exit status 1")
		n.want("down", n.state().Down, "a")
		n.fix()
		n.wait(30 * time.Second)
		n.want("trouble", n.state().Down+n.state().GaveUp+n.state().FailedStart.Detail, "")
	})
}

func TestAMemberThatBecomesFitEndsThePause(t *testing.T) {
	play(t, "a |", func(n *node) {
		n.cond.Successor = false
		n.hold()
		n.fail("start a", errExit)
		n.crash("a")
		n.wait(5*time.Minute + 10*time.Second)
		n.cond.Successor = true
		n.wait(time.Second)
		n.want("gave up", n.state().GaveUp, "a: exit status 1")
	})
}

func TestABackupNeedsADeviceThatNoItemMayMake(t *testing.T) {
	for list, ineligible := range map[string]bool{"/absent |": true, "/disk /absent a |": true, "a /absent |": false, "| /absent": false} {
		play(t, list, func(n *node) {
			n.wait(time.Second)
			n.want(list+": unfit", n.state().Ineligible != "", ineligible)
		})
	}
}

func TestAFailedStartBelowTheAddressesHandsOverAtOnce(t *testing.T) {
	play(t, "| a", func(n *node) {
		n.fail("start a", errExit)
		n.take()
		n.did("bind, start a")
		n.want("gave up", n.state().GaveUp, "a: exit status 1")
	})
}

func TestNoDiskIsRestartedUnderAHook(t *testing.T) {
	play(t, "", func(n *node) {
		n.cond.Successor = false
		n.withDatabase("/disk a |", new(""))
		n.hold()
		n.crash("a")
		n.did("stop a, start a")
		n.crash("/disk")
		n.did("")
		n.want("gave up", n.state().GaveUp, "/disk: the service stopped unexpectedly")
	})
}

func TestWhatMayBeWellIsNotRestarted(t *testing.T) {
	for state, lasts := range map[service.State]time.Duration{service.Unknown: time.Hour, service.Changing: 40 * time.Second, service.Stopped: 2100 * time.Millisecond} {
		play(t, "a |", func(n *node) {
			n.hold()
			n.set("a", state)
			n.wait(lasts)
			n.set("a", service.Running)
			n.wait(time.Minute)
			n.did("")
		})
	}
}

func TestChecksThatFailAfterAStart(t *testing.T) {
	const timedOut = "a: the service's state is unknown"
	for _, c := range []struct {
		name      string
		lasts     time.Duration
		successor bool
		gaveUp    string
	}{
		{"within the start's time", 15 * time.Second, true, ""},
		{"beyond the start's time", time.Minute, true, timedOut},
		{"on the last member", time.Hour, false, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			play(t, "| a", func(n *node) {
				n.cond.Successor = c.successor
				n.fail("start a", errUnseen)
				n.hold()
				n.wait(c.lasts)
				n.set("a", service.Running)
				n.wait(time.Minute)
				n.did("")
				n.want("gave up", n.state().GaveUp, c.gaveUp)
				n.want("down", n.state().Down, "")
			})
		})
	}
}

func TestTwoRestartsAroundFailedChecksAreNotOneThatHangs(t *testing.T) {
	play(t, "a |", func(n *node) {
		n.hold()
		for _, state := range []service.State{service.Changing, service.Unknown, service.Changing} {
			n.set("a", state)
			n.wait(40 * time.Second)
		}
		n.did("")
		n.wait(time.Hour)
		n.did("stop a, start a")
	})
}

func TestARestartWaitsForItsConditions(t *testing.T) {
	for name, change := range map[string]func(n *node){
		"a maintenance":        func(n *node) { n.cond.Passive = true },
		"a stray elsewhere":    func(n *node) { n.cond.Blocked = "it runs on db2" },
		"the end of the lease": func(n *node) { n.cond.Until = time.Second },
	} {
		t.Run(name, func(t *testing.T) {
			play(t, "a |", func(n *node) {
				n.hold()
				was := n.cond
				change(n)
				n.crash("a")
				n.wait(time.Hour)
				n.want("started", strings.Contains(n.drain(), "start"), false)
				n.want("down", n.state().Down, "a")
				n.want("gave up", n.state().GaveUp, "")
				n.cond = was
				n.wait(2 * time.Second)
				n.want("down", n.state().Down, "")
			})
		})
	}
}

func TestAStrayIsReportedAndStopped(t *testing.T) {
	play(t, "/disk a | b", func(n *node) {
		n.cond.Passive = true
		n.set("/disk", service.Running)
		n.set("b", service.Running)
		n.wait(time.Minute)
		n.did("")
		n.want("probe", n.state().Probe, arbiter.Stray)

		n.fail("stop b", errExit)
		n.cond.Passive = false
		n.wait(3 * time.Second)
		n.did("stop b, stop b, stop b")
		n.want("unfit", n.state().Ineligible, "/disk is already running, although the node doesn't hold the group")

		n.fix()
		n.wait(4 * time.Second)
		n.did("stop b, stop /disk")
		n.want("probe and fault", string(n.state().Probe)+n.state().Ineligible, "")
	})
}

func TestOnlyAnAnswerEndsTheProbe(t *testing.T) {
	play(t, "", func(n *node) {
		n.set("a", service.Unknown)
		n.reload("a |")
		n.wait(time.Minute)
		n.want("probe", n.state().Probe, arbiter.Probing)
		n.set("a", service.Invalid) // that keeps this node out, and no other
		n.wait(3 * time.Second)
		n.want("probe", n.state().Probe, arbiter.Probe(""))
		n.want("unfit", n.state().Ineligible, "a: the service can't run on the node")
		n.did("")
	})
}

func TestAnAddedItemDisturbsNothing(t *testing.T) {
	play(t, "a |", func(n *node) {
		n.hold()
		n.set("runs", service.Running)
		n.fail("start typo", errExit)
		n.cond.OtherFile = "db2"
		n.reload("runs typo a |")
		n.wait(time.Minute)
		n.did("start runs")

		n.cond.OtherFile = ""
		n.wait(time.Second)
		n.did("start typo, stop typo, start typo, stop typo")
		n.want("trouble", n.state().Down+n.state().GaveUp, "")

		n.reload("runs right a |")
		n.did("start right")
		n.reload("")
		n.give()
		n.did("unbind, stop a, stop right, stop runs")
	})
}

func TestARemovedItemIsNotRestarted(t *testing.T) {
	play(t, "old a |", func(n *node) {
		n.hold()
		n.reload("new a |")
		n.want("pending", n.state().Items[0].Pending, service.Removed)
		n.crash("old")
		n.did("stop old, start new")
		n.want("items", len(n.state().Items), 3)
	})
}

func TestANewProcessKnowsWhatWasNeverStarted(t *testing.T) {
	play(t, "| a b", func(n *node) {
		n.set("a", service.Invalid)
		n.hold()
		n.reload("| a b")
		n.want("down", n.state().Down, "a")
		n.want("error", n.give().Err, nil)
		n.did("unbind")
	})
}

func TestAnAddedItemMovesNothingAfterItsStartWasCutOff(t *testing.T) {
	for _, next := range []string{"/new=1 a |", "/new=2 a |"} {
		play(t, "a |", func(n *node) {
			n.hold()
			n.fail("start /new1", errHangs)
			n.reload("/new=1 a |")
			n.fix()
			n.reload(next)
			n.wait(time.Minute)
			n.want("trouble", n.state().Down+n.state().GaveUp, "")
			n.want("state", n.state().Items[0].State, service.Running)
		})
	}
}
