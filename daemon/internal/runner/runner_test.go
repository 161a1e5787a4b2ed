package runner_test

import (
	"context"
	"io/fs"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/service"
)

// withDatabase adds hooks and a database. A move is refused "early", "late", or for "" not at all.
func (n *node) withDatabase(list string, refused *string) {
	n.hooks("up", "down")
	n.file.Database = true
	n.move.Open = func(context.Context) error { n.log("open"); return nil }
	n.move.Close = func(_ context.Context, before func()) (bool, error) {
		if *refused != "early" {
			before()
		}
		if *refused != "" {
			return true, errExit
		}
		n.log("close")
		return false, nil
	}
	n.reload(list)
}

func TestAListStartsFromTheTopAndStopsFromTheBottom(t *testing.T) {
	play(t, "", func(n *node) {
		n.withDatabase("/disk a | b c", new(""))
		n.take()
		n.did("start /disk, start a, open, promote up, bind, start b, start c")
		n.want("down", n.state().Down, "")
		n.want("error", n.give().Err, nil)
		n.did("stop c, stop b, close, demote down, unbind, stop a, stop /disk")
		n.want("forgotten", n.started == nil, true)
	})
}

func TestARefusedMoveLeavesTheListRunning(t *testing.T) {
	for when, calls := range map[string]string{"early": "", "late": "stop pooler, start pooler"} {
		play(t, "", func(n *node) {
			n.withDatabase("a | pooler", &when)
			n.hold()
			n.want("kept", n.give().Kept, true)
			n.did(calls)
			n.want("down", n.state().Down, "")
		})
	}
}

func TestARefusedMoveStartsNothingBelowAHalfStoppedItem(t *testing.T) {
	play(t, "", func(n *node) {
		n.withDatabase("| a b", new("late"))
		n.hold()
		n.fail("stop a", errHangs)
		time.AfterFunc(time.Second, func() { n.set("a", service.Failed); n.fix() })
		n.want("kept", n.give().Kept, true)
		n.wait(5 * time.Second)
		n.did("stop b, stop a, stop a, start a, start b")
	})
}

func TestAFailedStartStopsOnlyWhatItHasTouched(t *testing.T) {
	for want, fault := range map[string]error{"a: exit status 1": errExit, "a: the service stopped unexpectedly": nil, "a: timed out after 20s": errHangs} {
		play(t, "", func(n *node) {
			n.withDatabase("/disk a b | c", new(""))
			n.fail("start a", fault)
			n.want("start", n.take().Err, want)
			n.want("stop", n.give().Err, nil)
			n.did("start /disk, start a, stop a, stop /disk")
		})
	}
}

func TestAnItemThatWasNeverStartedFailsNoStop(t *testing.T) {
	for _, state := range []service.State{service.Invalid, service.Unknown, service.Failed} {
		play(t, "/disk a |", func(n *node) {
			n.set("a", state)
			n.fail("stop a", errExit)
			n.want("an item failed", n.take().Item, true)
			n.want("stop", n.give().Err, nil)
			n.want("unfit", n.state().Ineligible != "", true)
		})
	}
}

func TestWhatACrashedHolderLeftIsClearedBeforeTheStart(t *testing.T) {
	play(t, "a |", func(n *node) {
		n.set("a", service.Failed)
		n.take()
		n.did("stop a, start a, bind")
	})
}

func TestOnlyACheckProvesAStop(t *testing.T) {
	play(t, "", func(n *node) {
		n.withDatabase("/disk a | b", new(""))
		n.hold()
		n.fail("stop b", nil)
		n.want("error", n.give().Err, "b: the service is still running")
		n.did("stop b, close, demote down, unbind")

		n.fix()
		n.with(func() { n.stuck = &proc.Hanging{Processes: "process 7"} })
		n.want("error", n.give().Err, "b: process 7 was killed, but hangs in the kernel")
		n.did("stop b")

		n.with(func() { n.stuck = nil })
		n.fail("stop b", errExit) // but it is stopped by now
		n.want("error", n.give().Err, nil)
		n.did("stop b, stop a, stop /disk")
	})
}

func TestAMoveInterruptsAStart(t *testing.T) {
	play(t, "a | b", func(n *node) {
		n.fail("start b", errHangs)
		n.hold()
		n.want("busy", n.state().Busy, "starting b")
		n.give()
		n.did("stop b, unbind, stop a")
		n.want("time", time.Since(n.began), time.Duration(0))
	})
}

func TestAHolderStopsWhatItStartedWhateverTheFileSays(t *testing.T) {
	for name, tt := range map[string]struct{ file, next string }{
		"removed":   {"", "bind"},
		"changed":   {"/disk=2 a | b", "start /disk2, start a, bind, start b"},
		"renamed":   {"/disk=1 c | b", "start /disk1, start c, bind, start b"},
		"reordered": {"/disk=1 a b |", "start /disk1, start a, start b, bind"},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, "/disk=1 a | b", func(n *node) {
				n.hold()
				n.reload(tt.file)
				n.reload(tt.file)
				n.wait(time.Minute)
				n.did("")
				n.give()
				n.did("stop b, unbind, stop a, stop /disk1")
				n.take()
				n.did(tt.next)
			})
		})
	}
}

func TestTheDemoteHookIsThatOfThePromotion(t *testing.T) {
	for name, tt := range map[string]struct {
		promote, demote string
		database        bool
		fault           error
		want            string
	}{
		"both are removed":             {want: "demote down, unbind"},
		"both are replaced":            {promote: "up2", demote: "down2", want: "demote down, unbind"},
		"the demote hook is corrected": {promote: "up", demote: "down2", want: "demote down2, unbind"},
		"the scripts were renamed":     {promote: "up2", demote: "down2", fault: fs.ErrNotExist, want: "demote down, demote down2, unbind"},
		"a database takes their place": {database: true, want: "unbind"},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, "", func(n *node) {
				n.hooks("up", "down")
				n.reload("")
				n.hold()
				n.hooks(tt.promote, tt.demote)
				n.file.Database = tt.database
				n.reload("")
				n.reload("")
				n.fail("demote down", tt.fault)
				n.want("error", n.give().Err, nil)
				n.did(tt.want)
			})
		})
	}
}

func TestADemoteHookThatFailsCanBeReplaced(t *testing.T) {
	play(t, "", func(n *node) {
		n.hooks("up", "down")
		n.reload("")
		n.hold()
		n.fail("demote down", errExit)
		n.give()
		n.hooks("up2", "down2")
		n.reload("")
		n.want("error", n.give().Err, nil)
		n.did("demote down, unbind, demote down2")
	})
}

func TestAPromotionWaitsForAStrayThatIsReportedLate(t *testing.T) {
	play(t, "/disk |", func(n *node) {
		free := n.cond
		n.cond.Blocked = "it runs on db2"
		n.wait(0)
		time.AfterFunc(time.Minute, func() {
			n.log(n.state().Waits)
			n.Inform(free)
		})
		n.take()
		n.did("it runs on db2, start /disk, bind")
	})
}

func TestAHolderStopsWhatSomebodyStartedOfAListThatWaits(t *testing.T) {
	play(t, "| old", func(n *node) {
		n.hold()
		n.reload("/new |")
		n.set("/new", service.Running)
		n.fail("stop /new", errExit)
		n.want("error", n.give().Err, "/new: exit status 1")
		n.fix()
		n.want("error", n.give().Err, nil)
		n.did("stop old, unbind, stop /new, stop /new")
	})
}

func TestNothingIsPromotedAfterAStartHasOutlastedTheLease(t *testing.T) {
	play(t, "", func(n *node) {
		n.cond.Until = time.Second
		n.withDatabase("a |", new(""))
		n.fail("start a", errHangs)
		time.AfterFunc(time.Second, func() { n.set("a", service.Running) })
		n.want("error", n.take().Err, "the lease has expired")
		n.did("start a")
	})
}

func TestAStartThatWasInterruptedDoesNotCountAsDone(t *testing.T) {
	play(t, "", func(n *node) {
		n.withDatabase("| a b", new("early"))
		n.fail("start a", errHangs)
		n.hold()
		n.set("a", service.Changing)
		n.fix()
		n.want("kept", n.give().Kept, true)
		n.did("stop a, start a, start b")
	})
}

func TestAnItemThatReturnsDuringASlowStopIsStoppedAgain(t *testing.T) {
	play(t, "| a", func(n *node) {
		n.move.Close = func(_ context.Context, before func()) (bool, error) {
			before()
			n.set("a", service.Running)
			time.Sleep(time.Minute)
			n.want("reported as stopped", n.state().Probe == "", false)
			return false, nil
		}
		n.hold()
		n.want("error", n.give().Err, nil)
		n.did("stop a, unbind, stop a")
		n.want("probe", n.state().Probe, arbiter.Probe(""))
	})
}

func TestAnItemThatReturnsWhileThoseAboveItStopIsStoppedAgain(t *testing.T) {
	play(t, "a | b", func(n *node) {
		n.hold()
		n.fail("stop a", errHangs)
		time.AfterFunc(time.Second, func() { n.set("a", service.Stopped); n.set("b", service.Running) })
		n.want("error", n.give().Err, nil)
		n.did("stop b, unbind, stop a, stop b")
	})
}

func TestAnItemThatReturnsAndStaysFailsTheStop(t *testing.T) {
	for _, state := range []service.State{service.Running, service.Changing} {
		play(t, "| a", func(n *node) {
			n.move.Close = func(_ context.Context, before func()) (bool, error) {
				before()
				n.set("a", state)
				n.fail("stop a", errExit)
				time.Sleep(time.Minute)
				return false, nil
			}
			n.hold()
			n.want("error", n.give().Err, "a: exit status 1")
			n.did("stop a, unbind, stop a")
		})
	}
}
