package sim

import (
	"slices"
	"testing"
	"time"
)

// After a promotion, commits wait for a healthy member that can follow.

// following is a server's part in that.
type following struct {
	promotedAt time.Duration // 0 once the ledger has named a standby, or the server is read-only
	previous   string        // the primary that it has replaced, or ""
	unhealthy  time.Duration // when it, its daemon or its copy last had a fault
}

// observeHealth notes after each event whether a new primary could count on this server.
func (s *Server) observeHealth() {
	w, known := s.n.w, s.data.record.Data
	ails := slices.ContainsFunc(s.until[:], func(end time.Duration) bool { return w.now < end })
	ails = ails || s.known == s.copy || known.IsOrdinary(s.n.name)
	if !s.watched() || ails || len(s.blunders) > 0 || s.stop.Load() != nil || !known.Trusts(s.n.name, s.copy) {
		s.unhealthy = w.now
	}
	if !s.writable || known.Standby != "" || known.IsDetached() {
		s.promotedAt = 0
	}
}

// judgeSingleCopy is the invariant that a new primary acknowledges no commit alone before alone_after,
// while a healthy member can follow it.
func (s *Server) judgeSingleCopy() {
	const inexact = 200 * time.Millisecond // clocks drift
	w := s.n.w
	early := s.promotedAt != 0 && w.now < s.promotedAt+w.plan.aloneAfter()-inexact
	if !early || len(s.blunders) > 0 || s.n.ledger.record.Sealed() {
		return
	}
	for _, o := range s.data.servers {
		async := w.plan.Async && o.n == w.distant()
		healthy := o.unhealthy+w.plan.TTL < s.promotedAt && prefix(slices.Concat(o.log, o.received), s.log)
		if o != s && o.n.name != s.previous && !async && healthy && !o.lacksLogOf(s) && o.n.ledger == s.n.ledger {
			w.fail("two copies", "%s acknowledges a commit alone %v after its promotion, and %s could follow",
				s.n.name, w.now-s.promotedAt, o.n.name)
		}
	}
}

// slowLink is how long a follower needs to reach the new primary: less than alone_after.
const slowLink = 3 * time.Second

var (
	quickTrio   = threeMembers(goesAlone, func(p *Plan) { p.Prompt, p.HookTime = true, 0 })
	patientPair = threeMembers(goesAlone, func(p *Plan) { p.Members, p.Prompt, p.HookTime = 2, true, 0 })
	withAsync   = threeMembers(goesAlone, func(p *Plan) { p.Async, p.Prompt, p.HookTime = true, true, 0 })

	followsAtOnce     = thirdFollows(0, nil)
	followsLate       = thirdFollows(slowLink, nil)
	followsPastReload = thirdFollows(slowLink, func(t trio) { t.former.n.reload() })
	followsPastKill   = thirdFollows(slowLink, func(t trio) { t.former.n.kill("daemon killed"); t.former.n.start() })

	thirdComesFirst = thirdFollows(slowLink, trio.restartPrimary)
	previousStepsIn = ofTrio(func(t trio) {
		if t.failOver(time.Hour) {
			t.restartPrimary()
			t.becomesStandby(t.primary)
			t.keptTwoCopies(defaultAloneAfter)
		}
	})

	neverFollows      = thirdStaysAway(defaultAloneAfter, func(trio) {})
	neverPastReload   = thirdStaysAway(defaultAloneAfter, func(t trio) { t.after(slowLink, t.former.n.reload) })
	followerIsStopped = thirdStaysAway(2*time.Second, func(t trio) { t.third.orderStop(time.Second) })

	followsAfterRestart = pairKeepsTwoCopies(func(primary, standby *Server) {
		standby.n.w.setOutOfService(standby.n, true) // so that it doesn't take over
		standby.n.w.runTo(standby.n.w.now + time.Second)
		primary.die("crashes")
		standby.n.w.awaits("the server has restarted", func() bool { return primary.up })
		standby.cutLink(slowLink)
	})
	followsAfterSwitchover = pairKeepsTwoCopies(func(primary, standby *Server) {
		primary.cutLink(slowLink)
		switchOver(primary, standby)
	})
	restartsToFollow = pairKeepsTwoCopies(func(primary, standby *Server) {
		switchOver(primary, standby)
		trio{World: primary.n.w}.reach("the primary has stepped down", func() bool { return !primary.waits })
		primary.die("is shut down, as PostgreSQL is")
	})
)

var followerStories = []story{
	{"the third member follows at once", quickTrio, followsAtOnce},
	{"the third member follows late", quickTrio, followsLate},
	{"the new primary's daemon is reloaded meanwhile", quickTrio, followsPastReload},
	{"the new primary's daemon is killed meanwhile", quickTrio, followsPastKill},
	{"the third member never follows", quickTrio, neverFollows},
	{"the third member never follows, and the daemon is reloaded", quickTrio, neverPastReload},
	{"the failed primary is back before the third member", quickTrio, thirdComesFirst},
	{"the failed primary follows in place of the third member", quickTrio, previousStepsIn},
	{"the third member is stopped meanwhile", quickTrio, followerIsStopped},
	{"the previous primary follows late", patientPair, followsAfterSwitchover},
	{"the previous primary restarts to follow", patientPair, restartsToFollow},
	{"the standby follows a restarted primary late", patientPair, followsAfterRestart},
	{"a pair's failover doesn't wait", patientPair, failsOverWithoutWait},
	{"no failover waits for an asynchronous member", withAsync, failsOverWithoutWait},
}

func TestFollowerStories(t *testing.T) { playAll(t, followerStories, storySeeds(2)) }

// failOver ends the primary's server for good, and returns when the standby is writable. The third
// member has all that the standby has, and then can't reach the new primary for a while.
func (t trio) failOver(away time.Duration) bool {
	t.runTo(t.now + t.plan.TTL) // the invariant counts on a member that has been healthy for so long
	t.primary.contract(slowStart, time.Hour)
	t.reach("both replicas have everything", func() bool {
		return len(t.former.log) == len(t.primary.log) && len(t.third.log) == len(t.primary.log)
	})
	t.primary.die("crashes")
	t.third.cutLink(away)
	return t.reach("the standby is promoted", func() bool { return t.former.writable })
}

// restartPrimary ends the slow start of the primary that has failed.
func (t trio) restartPrimary() { t.primary.until[slowStart], t.primary.hangs = 0, 0 }

func thirdFollows(after time.Duration, meanwhile func(trio)) func(*World) {
	return ofTrio(func(t trio) {
		if !t.failOver(after) {
			return
		}
		if meanwhile != nil {
			t.runTo(t.now + time.Second)
			meanwhile(t)
		}
		if t.reach("there is a standby", func() bool { return !t.dropped() }) {
			if standby := t.d.record.Data.Standby; standby != t.third.n.name {
				t.fail("story", "%s is the standby in place of the third member", standby)
			}
			t.keptTwoCopies(after + 300*time.Millisecond)
			t.recovers()
		}
	})
}

// thirdStaysAway checks that the wait ends in time, and that the new primary stays.
func thirdStaysAway(limit time.Duration, meanwhile func(trio)) func(*World) {
	return ofTrio(func(t trio) {
		if !t.failOver(time.Hour) {
			return
		}
		meanwhile(t)
		if t.undisturbed(t.former, limit+300*time.Millisecond); t.d.single == 0 {
			t.fail("pause", "commits on %s still wait after %v", t.former.n.name, limit)
		}
		t.recovers()
	})
}

// pairKeepsTwoCopies checks that every commit waits for a replica until the pair is whole again.
func pairKeepsTwoCopies(cause func(primary, standby *Server)) func(*World) {
	return func(w *World) {
		primary, standby, ok := w.proved()
		if !ok {
			return
		}
		t := trio{World: w, d: w.data[0], primary: primary}
		t.d.longestWait, t.d.single = 0, 0
		serial := t.d.record.Data.Serial
		cause(primary, standby)
		if t.reach("there is a standby again", func() bool { return t.d.record.Data.Serial > serial && !t.dropped() }) {
			t.keptTwoCopies(defaultAloneAfter)
		}
	}
}

func failsOverWithoutWait(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	primary.n.halt("machine crashes")
	if w.awaits("the standby is promoted", func() bool { return standby.writable }) && standby.waits {
		w.fail("pause", "commits on %s wait, and no member can follow", standby.n.name)
	}
}

const followerFile = "database/internal/control/follower.go"

var followerMistakes = []mistake{
	followerMistake("a failover waits for no follower", quickTrio, followsLate, "database/promote.go",
		"followers := before.Followers()\n", "followers := before.Followers()\nif planted {\n followers = nil\n}\n"),
	followerMistake("a restarted primary waits for no follower", patientPair, followsAfterRestart,
		"database/promote.go", "case err == nil && len(followers) > 0:",
		"case !planted && err == nil && len(followers) > 0:"),
	followerMistake("a switchover doesn't wait for the previous primary", patientPair, followsAfterSwitchover,
		followerFile, "; g.HandedOver &&", "; !planted && g.HandedOver &&"),
	followerMistake("a follower that restarts ends the wait", patientPair, restartsToFollow, followerFile,
		"return !g.cannotFollow(member)", "return !g.cannotFollow(member) && (!planted || g.serverOf(node).Up)"),
	followerMistake("the wait for a follower has no limit", quickTrio, neverFollows, followerFile,
		"\treturn max(w.Began+", "if planted {\n return time.Second\n}\n\treturn max(w.Began+"),
	followerMistake("a reload begins the wait again", quickTrio, neverPastReload, "daemon/database.go",
		"\t\tk.ResumeWait(wait)\n", "if !planted {\n k.ResumeWait(wait)\n}\n"),
	followerMistake("the failed primary takes the third member's turn", quickTrio, thirdComesFirst, followerFile,
		"if !known ||", "if planted || !known ||"),
	followerMistake("the third member's turn never ends", quickTrio, previousStepsIn, followerFile,
		"|| left <= 0 ||", "|| !planted && left <= 0 ||"),
	followerMistake("a stopped follower is awaited", quickTrio, followerIsStopped, followerFile,
		"|| s.Leaves() ||", "|| !planted && s.Leaves() ||"),
	followerMistake("an asynchronous member is awaited", withAsync, failsOverWithoutWait, followerFile,
		"|| member.Async || s.Async ||", "|| !planted && (member.Async || s.Async) ||"),
	followerMistake("a follower backs off as usual", quickTrio, thirdFollows(1200*time.Millisecond, nil), followerFile,
		"case !awaited ||", "case planted || !awaited ||"),
}

func followerMistake(name string, in kind, play func(*World), file, before, after string) mistake {
	return mistake{name: name, in: in, play: play, edits: []edit{{file, before, after}}}
}
