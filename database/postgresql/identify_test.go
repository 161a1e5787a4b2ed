package postgresql

import (
	"context"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/peertls"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/test/kit/tier"
)

// backup makes a node of a pg_basebackup of this one. It isn't started.
func (n *node) backup(name string) *node {
	n.t.Helper()
	x := newNode(n.t, name)
	settings, err := os.ReadFile(x.pg.data().Path("postgresql.conf"))
	must(n.t, err)
	must(n.t, os.RemoveAll(x.pg.o.Data))
	must(n.t, os.Mkdir(x.pg.o.Data, 0o700))
	must(n.t, local.ChownLike(x.pg.o.Data, n.pg.o.Data))
	_, err = n.pg.programs.Output(n.ctx(), "pg_basebackup", "-D", x.pg.o.Data, "-h", n.pg.o.Socket, "-p", n.get("current_setting('port')"), "--checkpoint=fast", "--no-sync")
	must(n.t, err)
	must(n.t, x.pg.data().Write("postgresql.conf", string(settings)))
	return x
}

// sees waits for a look that is so.
func (n *node) sees(what string, is func(dbstate.State) bool) (s dbstate.State) {
	n.t.Helper()
	n.await(what, func() bool { s = n.Check(n.ctx()); return s.Up && is(s) })
	return s
}

// check retries until a check is complete, because some run out of time on a busy machine.
func (n *node) check() (s dbstate.State) {
	n.t.Helper()
	n.await("it says how it stands", func() bool {
		began := time.Now()
		s = n.Check(n.ctx())
		return s.Up && time.Since(began) < checkTime
	})
	return s
}

// named is the problem with these words; its text is "" if there is none.
func named(s dbstate.State, words string) dbstate.Problem {
	if i := slices.IndexFunc(s.Problems, func(p dbstate.Problem) bool { return strings.Contains(p.Text, words) }); i >= 0 {
		return s.Problems[i]
	}
	return dbstate.Problem{}
}

// settles does what the two keepers do, until the partner answers and nothing is left to mend.
func settles(a, b *node) {
	a.t.Helper()
	a.sees("the standby answers", func(s dbstate.State) bool {
		if p := b.Check(b.ctx()); p.Up && (!p.Acknowledges || !p.Connected) {
			must(a.t, b.Follow(b.ctx(), a.peer, true))
			return false
		}
		if slices.ContainsFunc(s.Problems, func(p dbstate.Problem) bool { return p.Fixable }) {
			must(a.t, a.Fix(a.ctx()))
			return false
		}
		if !s.Waits {
			a.t.Fatalf("commits don't wait: %s", text(s))
		}
		return len(s.Answering) == 1 && s.Unsure == "" && a.awaited() == b.ownName()
	})
}

func (n *node) awaited() string {
	return strings.Trim(n.get("current_setting('synchronous_standby_names')"), `"`)
}
func (n *node) ownName() string {
	return pgsql.ParseConninfo(n.get("current_setting('primary_conninfo')"))["application_name"]
}

func (n *node) streams() {
	n.t.Helper()
	n.sees("it streams", func(s dbstate.State) bool { return s.Connected })
}

// The standby and its copies run at one address, so the primary must ask the standby to tell them
// apart.
func TestACopyOfTheStandby(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	a.Expect(dbstate.Expected{Standby: b.peer, Members: []dbstate.Peer{b.peer}})
	runID := b.pg.data().Note().RunID
	settles(a, b)

	t.Log("neither a backup nor a snapshot can log in")
	x := b.backup("x")
	source := pgsql.ParseConninfo(b.get("current_setting('primary_conninfo')"))
	finds := func() bool { _, err := os.Stat(x.pg.o.Data + "/" + source["passfile"]); return err == nil }
	if _, err := os.Stat(x.pg.data().Path(filepath.Dir(datadir.PasswordFile))); err == nil || finds() {
		t.Error("a backup has the way to the password")
	}
	must(t, os.CopyFS(x.pg.data().Path(filepath.Dir(datadir.PasswordFile)), os.DirFS(b.pg.data().Path(filepath.Dir(datadir.PasswordFile)))))
	must(t, local.ChownLike(x.pg.data().Path(filepath.Dir(datadir.PasswordFile)), x.pg.o.Data))
	if finds() {
		t.Error("a snapshot has the password")
	}

	t.Log("with the password it takes the place of a standby that is down, until the next look")
	password, err := a.conns.password(a.ctx())
	must(t, err)
	must(t, b.process.Shutdown(b.ctx()))
	must(t, x.pg.data().WritePassword(password))
	must(t, x.pg.autoconf().Configure(autoconf.Set("primary_conninfo", conninfo(a.peer, source["application_name"]))))
	must(t, x.Start(x.ctx(), database.Replica))
	s := a.sees("the copy is found", func(s dbstate.State) bool { return impersonated(s) })
	if len(s.Answering) > 0 || s.Unsure == "" {
		t.Errorf("with a copy in the standby's place: %+v", s)
	}
	a.sees("the copy is evicted", func(s dbstate.State) bool { return s.Acks.Evicted != 0 })
	orders := a.shop(2)
	s = a.sees("commits wait", func(s dbstate.State) bool { return s.Waiting == 2 })
	if orders.count() > 0 || !s.Waits || s.Unsure == "" {
		t.Errorf("%d orders are acknowledged: %+v", orders.count(), s)
	}
	must(t, b.Start(b.ctx(), database.Replica))
	settles(a, b)
	orders.more(10)

	t.Log("a replica beside the standby, under its new name, drives it nowhere")
	x.do("ALTER SYSTEM SET primary_slot_name = ''", "ALTER SYSTEM SET primary_conninfo = "+pgsql.Quote(conninfo(a.peer, b.ownName())), "SELECT pg_reload_conf()")
	s = a.sees("the copy is found", func(s dbstate.State) bool { return named(s, "under the synchronous standby's name").Warns })
	if impersonated(s) || len(s.Answering) != 1 || s.Unsure == "" {
		t.Errorf("with a copy beside the standby: %+v", s)
	}
	settles(a, b)
	if b.pg.data().Note().RunID != runID || a.slots() != b.get("current_setting('primary_slot_name')") {
		t.Errorf("the standby's life was %s and is %s; the slots are %s", runID, b.pg.data().Note().RunID, a.slots())
	}

	t.Log("a standby that takes only its slot doesn't keep it out")
	slot := a.slots()
	must(t, b.process.Shutdown(b.ctx()))
	x.do("ALTER SYSTEM SET primary_slot_name = "+pgsql.Quote(slot), "SELECT pg_reload_conf()")
	a.await("the slot is taken", func() bool {
		return a.get("SELECT count(*) FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid") == "1"
	})
	must(t, b.Start(b.ctx(), database.Replica))
	settles(a, b)
	orders.more(10)

	t.Log("nor does a namesake keep a primary that is alone from pairing")
	must(t, a.DisableSync(a.ctx()))
	a.Expect(dbstate.Expected{Members: []dbstate.Peer{b.peer}})
	x.do("ALTER SYSTEM SET primary_conninfo = "+pgsql.Quote(conninfo(a.peer, b.ownName())), "SELECT pg_reload_conf()")
	b.sees("the standby notices", func(s dbstate.State) bool { return !s.Acknowledges })
	must(t, b.Follow(b.ctx(), a.peer, true))
	must(t, a.EnableSync(a.ctx(), b.peer))
	orders.more(10)
	must(t, a.Kill(a.ctx()))
	b.takeOver()
	b.has(orders)
}

// A backup of an earlier release's standby has its password, name and slot. The standby gets new
// ones without losing its role.
func TestABackupOfAnEarlierReleasesStandby(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	runID, old := b.pg.data().Note().RunID, b.ownName()
	password, err := a.conns.password(a.ctx())
	must(t, err)
	must(t, b.pg.data().Write(datadir.ExposedPasswordFile, datadir.PasswordLine(password)))
	source := strings.Replace(conninfo(a.peer, old), datadir.PasswordFile, datadir.ExposedPasswordFile, 1)
	source += peertls.Usual(b.conns.accounts.TLS()).Parameters()
	b.do("ALTER SYSTEM SET primary_conninfo = "+pgsql.Quote(source), "SELECT pg_reload_conf()")
	b.await("it connects as it used to", func() bool {
		return b.get("SELECT conninfo LIKE '%passfile=solevip.pass%' FROM pg_stat_wal_receiver WHERE status = 'streaming'") == "true"
	})
	x := b.backup("x")
	orders := a.shop(2)

	t.Log("while the primary's daemon is the old one, the name stays")
	must(t, b.Follow(b.ctx(), a.peer, true))
	if b.get("current_setting('primary_conninfo')") != source {
		t.Fatal("the standby has changed its connection by itself")
	}
	t.Log("while the standby's daemon is the old one, its name counts")
	a.Expect(dbstate.Expected{Standby: b.peer, Members: []dbstate.Peer{b.peer}})
	a.sees("the name should change", func(s dbstate.State) bool { return named(s, "restored from its backup").Fixable })
	must(t, a.Fix(a.ctx()))
	orders.more(10)
	a.sees("nothing else is to do", func(s dbstate.State) bool {
		return s.Waits && len(s.Answering) == 1 && s.Unsure == "" && named(s, "restored from its backup").Text == ""
	})

	settles(a, b)
	if b.pg.data().Note().RunID != runID || b.ownName() == old || b.pg.data().PasswordExposed() {
		t.Fatalf("the standby is %s in the life %s", b.ownName(), b.pg.data().Note().RunID)
	}
	must(t, b.process.Shutdown(b.ctx()))
	must(t, x.pg.autoconf().Configure(autoconf.Set("primary_slot_name", ""))) // its slot is gone
	must(t, x.Start(x.ctx(), database.Replica))
	x.streams()
	s := a.sees("the backup is named", func(s dbstate.State) bool { return named(s, "commits don't wait for it").Text != "" })
	if len(s.Answering) > 0 || s.Waiting != 2 {
		t.Errorf("with only the backup: %+v", s)
	}
	must(t, b.Start(b.ctx(), database.Replica)) // it needs no daemon to come back
	orders.more(10)
}

// impersonated reports whether the standby must be dropped, because a foreign replica has its place.
func impersonated(s dbstate.State) bool {
	return slices.ContainsFunc(s.Problems, func(p dbstate.Problem) bool {
		return p.Breaks && strings.Contains(p.Text, "under the synchronous standby's name")
	})
}

func TestOnlyOneCheckWaitsForASilentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lane runner.Lane
		var cache runner.Cache[bool]
		for _, want := range []time.Duration{peerWait, 0, 0} {
			began := time.Now()
			cache.Get(t.Context(), &lane, peerQuery("silent"), func(ctx context.Context) (bool, error) { <-ctx.Done(); return false, nil })
			if waited := time.Since(began); waited != want {
				t.Errorf("a check waits for %v, not %v", waited, want)
			}
			lane.Wait(t.Context())
		}
	})
}

func TestACensusDoesNotWaitOutASilentMember(t *testing.T) {
	tier.Long(t)
	a, b := newPair(t)
	mute, err := net.Listen("tcp", "127.0.0.99:0")
	must(t, err)
	defer mute.Close()
	members := []dbstate.Peer{b.peer, {Node: "c", Address: netip.MustParseAddrPort(mute.Addr().String())}}
	var census standbys.Census
	a.await("a census ends before its timeout", func() bool {
		f, err := a.conns.facts(a.ctx())
		must(t, err)
		all, began := standbys.Senders(f.Replicas), time.Now()
		census = a.replication.replicas.takeCensus(a.ctx(), census, all, members)
		t.Log(time.Since(began))
		return time.Since(began) < peerTime/2 && len(census.Classify(all, f.Awaited(), dbstate.Expected{Members: members}).Addresses()) == 1
	})
}
