package postgresql

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/tier"
)

// lonely is a writer whose partner is gone, with commits that wait for it.
func lonely(t *testing.T, settings ...string) (a, b *node, there int, waiting *customers) {
	a, b = newPair(t, settings...)
	before := a.shop(1)
	before.more(10)
	before.stop()
	b.do("ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()")
	a.await("the standby is gone", func() bool { return len(a.check().Answering) == 0 })
	there, err := strconv.Atoi(a.get("SELECT count(*) FROM public.orders"))
	must(t, err)
	waiting = a.shop(4)
	a.await("commits wait", func() bool { return a.Check(a.ctx()).Waiting == 4 })
	return a, b, there, waiting
}

// A former primary returns without its unacknowledged commits, and keeps its own settings.
func TestOldPrimaryReturns(t *testing.T) {
	tier.Lab(t)
	for _, crash := range []bool{true, false} {
		t.Run(map[bool]string{true: "after a crash", false: "after it was closed"}[crash], func(t *testing.T) {
			a, b, there, waiting := lonely(t)
			if crash {
				must(t, a.Kill(a.ctx()))
			} else {
				must(t, a.Demote(a.ctx(), false))
			}
			waiting.stop()
			if waiting.count() > 0 {
				t.Errorf("%d orders are acknowledged", waiting.count())
			}
			runID := a.pg.data().Note().RunID
			b.takeOver()
			b.do("INSERT INTO public.orders VALUES (5000000, 'b')")
			a.issue("server", "", "-newkey", "rsa:2048")
			ownKey := a.file("server.key")
			settings, err := os.ReadFile(a.pg.data().Path("postgresql.conf"))
			must(t, err)

			must(t, a.Start(a.ctx(), database.Replica))
			if n := a.get("SELECT count(*) FROM public.orders"); n != fmt.Sprint(there+4) {
				t.Fatalf("%s orders are on the former primary, not the 4 that waited and %d before", n, there)
			}
			a.followAndNeverAskForACopy(b.peer)
			must(t, b.EnableSync(b.ctx(), a.peer))
			a.await("it has what the primary has", func() bool {
				return a.get("SELECT count(*) FROM public.orders") == fmt.Sprint(there+1) && a.get("SELECT count(*) FROM public.orders WHERE who = 'b'") == "1"
			})
			if now, err := os.ReadFile(a.pg.data().Path("postgresql.conf")); string(now) != string(settings) {
				t.Errorf("its settings are another server's: %v", err)
			}
			if key, err := os.ReadFile(a.pg.data().Path("server.key")); string(key) != ownKey {
				t.Errorf("its key: %q, %v", key, err)
			}
			if a.pg.data().Note().RunID == runID {
				t.Error("the data were replaced, and live on")
			}
			if a.pg.data().RewindUnfinished() {
				t.Error("the rewind never ended")
			}
			if a.get("SELECT count(*) FROM pg_stat_wal_receiver") != "1" {
				t.Error("it doesn't follow")
			}
		})
	}
}

// Acknowledged commits are never removed. They are reported as errant, and nothing changes until
// the server gets a new copy.
func TestErrant(t *testing.T) {
	tier.Lab(t)
	for _, row := range []struct {
		name string
		do   func(a *node) // before the server dies
		why  string
	}{
		{"written alone", func(a *node) {
			must(a.t, a.DisableSync(a.ctx()))
			a.do("INSERT INTO public.orders VALUES (1000077, 'alone')")
			must(a.t, a.Kill(a.ctx()))
		}, "the primary doesn't have these commits"},
		{"by an administrator, later", func(a *node) {
			must(a.t, a.Kill(a.ctx()))
			bin, err := programs()
			must(a.t, err)
			cmd := exec.Command("setpriv", "--reuid="+owner(), "--regid="+owner(), "--init-groups", bin+"/postgres", "--single", "-D", a.pg.o.Data, "-c", "synchronous_standby_names=", "postgres")
			cmd.Dir, cmd.Stdin = "/", strings.NewReader("INSERT INTO public.orders VALUES (1000077, 'secret')\n")
			if out, err := cmd.CombinedOutput(); err != nil {
				a.t.Fatalf("%v: %s", err, out)
			}
		}, "without solevip"},
	} {
		t.Run(row.name, func(t *testing.T) {
			a, b := newPair(t)
			b.do("ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()")
			a.await("the standby is gone", func() bool { return len(a.check().Answering) == 0 })
			row.do(a)
			b.takeOver()
			b.do("INSERT INTO public.orders VALUES (5000000, 'b')")
			for range 2 {
				must(t, a.Start(a.ctx(), database.Replica))
				errant, is := errors.AsType[*database.Errant](a.Follow(a.ctx(), b.peer, true))
				if !is || !strings.Contains(errant.Rows.Reveal(), "1000077") || !strings.Contains(errant.Detail, row.why) {
					t.Fatalf("it follows with %+v", errant)
				}
				if strings.Contains(errant.Error(), "1000077") || !strings.Contains(errant.Detail, "with changes in postgres.public.orders") {
					t.Errorf("everybody reads: %v", errant)
				}
				if a.get("SELECT count(*) FROM public.orders WHERE id = 1000077") != "1" {
					t.Fatal("the row is gone")
				}
				must(t, a.Kill(a.ctx()))
			}
			must(t, b.copyTo(a, 0))
			must(t, a.Follow(a.ctx(), b.peer, true))
			must(t, b.EnableSync(b.ctx(), a.peer))
		})
	}
}

// TestSameTimeline: two servers that didn't know of each other began the same one. Numbers don't
// show that.
func TestSameTimeline(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	b.do("ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()")
	must(t, a.Kill(a.ctx()))
	a.promote()
	b.takeOver()
	a.do("INSERT INTO public.orders VALUES (1, 'a')")
	b.do("INSERT INTO public.orders VALUES (1, 'b')", "INSERT INTO public.orders VALUES (2, 'b')", "INSERT INTO public.orders VALUES (3, 'b')")
	must(t, a.Kill(a.ctx()))
	must(t, a.Start(a.ctx(), database.Replica))
	if errant, is := errors.AsType[*database.Errant](a.Follow(a.ctx(), b.peer, true)); !is {
		t.Errorf("it follows with %+v", errant)
	} else {
		t.Log(errant)
	}
}

// followAndNeverAskForACopy runs Follow, and checks the server throughout the rewind.
func (n *node) followAndNeverAskForACopy(primary dbstate.Peer) {
	n.t.Helper()
	done := make(chan error, 1)
	go func() { done <- n.Follow(n.ctx(), primary, true) }()
	for {
		select {
		case err := <-done:
			must(n.t, err)
			return
		case <-time.After(20 * time.Millisecond):
		}
		if said := fmt.Sprint(n.Check(n.ctx()).Problems); strings.Contains(said, errRuined.Error()) {
			n.t.Errorf("during the rewind: %s", said)
		}
	}
}

// TestRuined: a rewind that breaks off leaves data with which nothing may start. A copy mends them.
func TestRuined(t *testing.T) {
	tier.Lab(t)
	a, b, _, waiting := lonely(t)
	must(t, a.Kill(a.ctx()))
	waiting.stop()
	b.takeOver()
	must(t, a.replication.rewinder.saveOwnFiles(a.ctx()))
	must(t, os.Truncate(a.pg.data().Path("global/pg_control"), 0)) // as a rewind may leave it
	if err := a.Start(a.ctx(), database.Replica); !errors.Is(err, errRuined) {
		t.Errorf("it starts with %v", err)
	}
	if state := a.Check(a.ctx()); state.Up || !strings.Contains(state.Problems[0].Text, "rebuild") || !state.Rebuild.RewindInterrupted {
		t.Errorf("%+v", state)
	}
	if err := b.copyTo(a, 100); err == nil || !a.pg.data().RewindUnfinished() {
		t.Errorf("with a broken copy: %v", err)
	}
	must(t, b.copyTo(a, 0))
	must(t, a.Follow(a.ctx(), b.peer, true))
	must(t, b.EnableSync(b.ctx(), a.peer))
	if a.get("SELECT current_setting('port')") != a.peer.Address.String()[len("127.0.0.1:"):] {
		t.Error("its settings are another server's")
	}
}
