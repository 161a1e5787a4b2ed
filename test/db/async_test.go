package db_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// withAsync lists the third member as asynchronous, and has a group for readers.
type withAsync struct{ withReaders }

func (m withAsync) options(lo *lab.Options, e engine, o options) {
	m.withReaders.options(lo, e, o)
	last := &lo.Group[len(lo.Group)-1]
	*last = strings.Replace(*last, "control:", "async: [db3], control:", 1)
}

func TestAnAsynchronousMember(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, onAll, onAll, withAsync{}, scenario{name: "in another site", o: options{third: true}, befall: func(b *bed, primary, standby string) {
		defer b.easeOff(0)()
		asyncIsRefused(b, primary)
		asyncIsCutOff(b, primary, standby)
		asyncIsPromoted(b, primary, standby)
		standbyIsListed(b, standby, primary)
	}})
	playOn(t, onAll, onPostgreSQL, withAsync{}, scenario{name: "behind a lossy link, then promoted", o: options{third: true}, accepted: true, befall: asyncLosesPackets})
}

// withAsyncOnEtcd has a ledger that the third member can use without the pair.
type withAsyncOnEtcd struct{ withAsync }

func (m withAsyncOnEtcd) options(lo *lab.Options, e engine, o options) {
	m.withAsync.options(lo, e, o)
	lo.OwnEtcd = true
}

func TestAnAsynchronousMemberWarnsOfASiteThatIsCutOff(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newBed(t, withAsyncOnEtcd{}, options{third: true, postgresql: true})
	primary := b.primaryNode()
	b.load.end()
	b.must(b.by.paired(b))
	for _, node := range members {
		b.must(b.Cut(slices.Concat(lab.Between(node, third), lab.Between(node, "arb"))...))
	}
	b.tells(primary, heldWithoutLedger(primary))
	const warning = "may only be cut off, and still serve in failsafe mode"
	b.tells(third, primary+" "+warning)
	t.Log(b.ask(third, "status"))
	for _, node := range members {
		out, err := b.ask(third, "fence", "confirm", node, "--reason", "it is silent")
		if t.Log(out); err == nil || !strings.Contains(out, warning) {
			t.Errorf("no warning about %s: %v", node, err)
		}
	}
}

// asyncLosesPackets ends with a primary that is cut off but has power. Only its heir may fence it.
func asyncLosesPackets(b *bed, primary, standby string) {
	defer b.easeOff(0)()
	b.undisturbed(primary, standby, func() {
		b.must(b.Cut(slices.Concat(lab.Lossy(third, primary, 30), lab.Lossy(third, standby, 30), lab.Lossy(third, "arb", 30))...))
		time.Sleep(5 * ttl)
	}, third)
	b.must(b.Heal())
	b.catchesUp(primary, third)
	b.must(b.PowerOff(standby))
	b.stays(primary, "without its standby")
	b.heartbeats(primary, 5)
	b.catchesUp(primary, third)
	b.must(b.Cut(b.FromAll(primary)...))
	b.must(b.PowerOn(standby))
	b.tells(third, "and that node is not responding")
	promote := []string{"db", "accept-loss", group, "--to", third, "--reason", "the primary is lost"}
	if b.protection != underLease {
		b.refusesAlike(third, "run this command on "+standby, promote...)
	}
	b.confirmUnderLease(primary, standby)
	b.succeeds(standby, promote...)
	b.takenBy(third)
	// Until then it would fetch the writes that were given up from a former primary that returns.
	b.await(standby+" is the standby", func() bool { return b.member(standby).Complete })
}

func asyncIsRefused(b *bed, primary string) {
	b.tells(primary, "no (async by configuration)")
	if !b.member(third).Async || b.member(primary).Async {
		b.t.Errorf("the JSON has: %v", b.databaseStatus("arb"))
	}
	for _, force := range []string{"--force", "--force=false"} {
		b.refusesAlike(primary, "(?s)asynchronous by configuration.*accept-loss", "switchover", group, "--to", third, force)
	}
}

func asyncIsCutOff(b *bed, primary, standby string) {
	readers := b.readersAreOn(standby)
	b.undisturbed(primary, standby, func() {
		b.must(b.Cut(b.FromAll(third)...))
		b.must(b.Cut(b.FromAll("arb")...))
		b.tells(primary, heldWithoutLedger(primary))
		time.Sleep(ttl)
	})
	b.must(b.Heal(slices.Concat(lab.Between("arb", primary), lab.Between("arb", standby))...))
	b.tells(primary, "too few voters")
	status, _ := b.ask(primary, "status")
	b.t.Logf("the status without %s:\n%s", third, status)
	if after := b.readersAreOn(standby); after != readers {
		b.t.Errorf("the readers' epoch is %d, before: %d", after, readers)
	}
	b.prints(primary, []string{"switchover", group}, standby)
	b.await(primary+" is the standby",
		func() bool { return b.member(primary).Complete && b.databaseStatus(standby).Standby == primary })
	b.prints(primary, []string{"switchover", group}, primary)
	b.whole()
	b.catchesUp(primary, third)
	b.rebuild(third)
}

// asyncIsPromoted ends with the former standby as the primary. The clients are cut off before the
// crash, so that the promotion must lose nothing.
func asyncIsPromoted(b *bed, primary, standby string) {
	b.must(b.PowerOff(standby))
	b.stays(primary, "without its standby")
	b.heartbeats(primary, 5)
	s, err := b.Status(b.t.Context(), primary)
	b.must(err)
	if g := lab.GroupOf(s); g.Database.Standby != "" || g.Database.Spare != "" || strings.Contains(g.Verdict.Cause.What, third) {
		b.t.Fatalf("the status counts on %s: %+v", third, g)
	}
	b.must(b.Cut(lab.Between("client", primary)...))
	b.heartbeats(primary, 4)
	b.catchesUp(primary, third)
	b.must(b.PowerOff(primary))
	b.must(b.Heal())
	b.must(b.PowerOn(standby))
	b.confirmUnderLease(primary, standby)
	b.tells(third, "and that node is powered off")
	b.still(ttl, "before accept-loss")
	b.prints(third, []string{"db", "accept-loss", group, "--to", third, "--reason", "the site is lost"}, "continues with the data of "+third)
	b.takenBy(third)
	b.await(standby+" is the standby", func() bool { return b.member(standby).Complete })
	b.must(b.PowerOn(primary))
	b.rebuild(primary)
	b.switchover(standby)
	b.await(primary+" is the standby", func() bool { return b.databaseStatus(standby).Standby == primary })
	b.catchesUp(standby, third)
}

func standbyIsListed(b *bed, primary, standby string) {
	b.reconfigure("async: [db3]", "async: ["+standby+"]")
	b.await(third+" is the standby", func() bool { return b.databaseStatus(primary).Standby == third })
	b.readersAreOn(third)
	b.reconfigure("async: ["+standby+"]", "async: ["+primary+"]")
	b.stays(primary, "although it is listed")
}
