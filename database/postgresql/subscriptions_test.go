package postgresql

import (
	"context"
	"fmt"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

// newPublisher is a server outside the pair that publishes its orders.
func newPublisher(t *testing.T) *node {
	p := newNode(t, "publisher", "wal_level = logical")
	p.promote()
	p.do("CREATE PUBLICATION feed FOR TABLE public.orders")
	return p
}

// subscribeTo returns the statement with which another server subscribes to this one.
func (n *node) subscribeTo(name, options string) string {
	source := fmt.Sprintf("host=%s port=%d dbname=postgres", n.pg.o.Socket, n.pg.o.Port)
	return fmt.Sprintf("CREATE SUBSCRIPTION %s CONNECTION %s PUBLICATION feed %s",
		pgsql.Ident(name), pgsql.Quote(source), options)
}

// sessionIn logs in to a database, and runs statements there.
func (n *node) sessionIn(db string, statements ...string) *session {
	n.t.Helper()
	c, err := n.conns.connect(n.ctx(), db)
	must(n.t, err)
	n.t.Cleanup(c.Drop)
	must(n.t, c.Do(n.ctx(), statements...))
	return c
}

// keepsStandby checks the server, and fails if a problem would cost the standby or call somebody.
func (n *node) keepsStandby() {
	n.t.Helper()
	s := n.sees("it answers", func(s dbstate.State) bool { return s.Up && s.Unsure == "" })
	for _, p := range s.Problems {
		if p.Code == problem.BeingFixed && (p.Breaks || p.Warns) || p.Code == problem.CommitsDontWait || !s.Waits {
			n.t.Fatalf("%+v in %+v", p, s)
		}
	}
}

func (n *node) awaitCommitLevels(want string) {
	n.t.Helper()
	n.await("the subscriptions have "+want, func() bool {
		n.keepsStandby()
		return n.get("SELECT string_agg(subsynccommit, ' ' ORDER BY oid) FROM pg_subscription") == want
	})
}

func TestEverySubscriptionIsMadeSynchronous(t *testing.T) {
	tier.Lab(t)
	a, _ := newPair(t)
	publisher := newPublisher(t)
	const db, idle = `it's "odd"`, "WITH (connect = false, slot_name = NONE"
	a.do("CREATE DATABASE " + pgsql.Ident(db))
	a.do(publisher.subscribeTo("busy", idle+")"),
		publisher.subscribeTo("strict", idle+", synchronous_commit = remote_apply)"))
	open := a.sessionIn("postgres", "BEGIN", "ALTER SUBSCRIPTION busy SET (binary = true)")
	a.sessionIn(db, publisher.subscribeTo(`a'b"; ü`, idle+")"),
		publisher.subscribeTo("busy", idle+", synchronous_commit = 'LOCAL')"))
	a.do("ALTER DATABASE " + pgsql.Ident(db) + " ALLOW_CONNECTIONS false")
	a.awaitCommitLevels("off remote_apply on on") // an open transaction delays only its own subscription
	must(t, open.Do(a.ctx(), "COMMIT"))
	a.awaitCommitLevels("on remote_apply on on")

	t.Log("a locked catalog, as during DROP SUBSCRIPTION, fails no check")
	must(t, open.Do(a.ctx(), "ALTER SUBSCRIPTION busy SET (synchronous_commit = off)", "BEGIN", "LOCK pg_subscription"))
	a.keepsStandby()
	must(t, open.Do(a.ctx(), "COMMIT"))
	a.awaitCommitLevels("on remote_apply on on")
}

// The standby falls silent before solevip has seen the subscription, which is the worst moment.
func TestAFailoverLosesNoSubscribedRow(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	publisher := newPublisher(t)
	const count = "SELECT count(*) FROM public.orders"
	publisher.do("INSERT INTO public.orders SELECT generate_series(1, 10)")
	needsCheck := func() bool {
		p, err := a.Progress(a.ctx())
		return err == nil && p.NeedsCheck
	}
	if needsCheck() {
		t.Error("the poll asks for a check without a subscription")
	}
	a.do(publisher.subscribeTo("feed", ""))
	a.await("the poll notices the subscription", needsCheck)
	b.await("the table is copied", func() bool {
		return b.get(count) == "10" && b.get("SELECT srsubstate FROM pg_subscription_rel") == "r"
	})

	b.do("ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()")
	a.await("the standby is gone", func() bool { return a.get("SELECT count(*) FROM pg_stat_replication") == "0" })
	a.await("the subscription is synchronous", func() bool {
		a.Check(a.ctx())
		return a.get("SELECT subsynccommit FROM pg_subscription") == "on"
	})
	publisher.do("INSERT INTO public.orders VALUES (11)", "INSERT INTO public.orders VALUES (12)")
	a.sees("the running worker waits", func(s dbstate.State) bool { return s.Waiting == 1 })

	must(t, a.Kill(a.ctx()))
	b.takeOver()
	b.await("the new primary has every row", func() bool { return b.get(count) == "12" })
	must(t, a.Start(a.ctx(), database.Replica))
	must(t, a.Follow(a.ctx(), b.peer, true)) // solevip's own commit needs no operator
}

func TestARoleWaivesOnlyItsOwnDurability(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	a.do("ALTER ROLE app SET synchronous_commit = off", "ALTER ROLE CURRENT_USER SET synchronous_commit = local",
		"ALTER DATABASE postgres SET synchronous_commit = remote_write")
	a.restartDaemon(func() {}) // its new sessions get these settings
	a.keepsStandby()
	for _, who := range []string{"role app", "role " + a.pg.o.User, "database postgres"} {
		if p := named(a.check(), who); p.Code != problem.DurabilityWaived || !p.Warns || p.Breaks || p.Fixable {
			t.Errorf("%s: %+v", who, p)
		}
	}
	b.await("the standby has the settings", func() bool {
		return b.get("SELECT count(*) FROM pg_db_role_setting") >= "3"
	})
	if p := named(b.check(), "role app"); p.Warns || p.Breaks {
		t.Errorf("the standby repeats the warning: %+v", p)
	}

	t.Log("ALTER ROLE ALL waives everybody's, so solevip undoes it")
	if p := named(a.change("ALTER ROLE ALL SET synchronous_commit = off"), "all roles"); !p.Breaks || !p.Fixable {
		t.Errorf("%+v", p)
	}
	must(t, a.Fix(a.ctx()))
	a.keepsStandby()
	if named(a.check(), "role app").Code != problem.DurabilityWaived {
		t.Error("solevip has undone a role's own setting")
	}

	t.Log("the heartbeat still waits")
	b.do("ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()")
	a.await("the standby is gone", func() bool { return len(a.check().Answering) == 0 })
	brief, giveUp := context.WithCancel(a.ctx())
	ended := a.heartbeatInVain(brief, 1)
	giveUp()
	<-ended
}
