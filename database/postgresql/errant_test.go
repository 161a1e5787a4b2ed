package postgresql

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/salvage"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// leave ends a standby's replication.
func (n *node) leave() {
	n.t.Helper()
	_, err := n.CatchUp(n.ctx())
	must(n.t, err)
}

// unconfirmed commits without waiting for the partner, as a client does whose wait is cancelled.
func (n *node) unconfirmed(statements ...string) {
	n.t.Helper()
	c, err := n.conns.connect(n.ctx(), "postgres")
	must(n.t, err)
	defer c.Drop()
	must(n.t, c.Do(n.ctx(), append([]string{"SET synchronous_commit = local"}, statements...)...))
}

func (n *node) keptFolders() []string {
	paths, _ := filepath.Glob(local.KeptPath(n.pg.o.Data, "*"))
	return paths
}

// keptText is a file of the one folder that was kept.
func (n *node) keptText(name string) string {
	n.t.Helper()
	paths := n.keptFolders()
	if len(paths) != 1 {
		n.t.Fatalf("%s has kept %q, not one folder", n.name, paths)
	}
	text, err := os.ReadFile(filepath.Join(paths[0], name))
	must(n.t, err)
	return string(text)
}

// rejoin has a server follow the primary, and waits until it has the primary's orders.
func (n *node) rejoin(primary *node) {
	n.t.Helper()
	must(n.t, n.Follow(n.ctx(), primary.peer, false))
	const orders = "SELECT string_agg(id || who, ' ' ORDER BY id) FROM public.orders"
	n.await("it has the primary's orders", func() bool { return n.get(orders) == primary.get(orders) })
}

// TestARewindKeepsWhatItRemoves: the former writer and a third member both have commits that the
// partner lacks. One of them wrote its row long before the logs parted.
func TestARewindKeepsWhatItRemoves(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	third := newNode(t, "c")
	must(t, third.Start(third.ctx(), database.Replica))
	must(t, third.Follow(third.ctx(), a.peer, false))
	a.do("CREATE TABLE public.notes (t text)", "INSERT INTO public.orders VALUES (1, 'old')")
	long, err := a.conns.connect(a.ctx(), "postgres")
	must(t, err)
	defer long.Drop()
	must(t, long.Do(a.ctx(), "SET synchronous_commit = local", "BEGIN", "SAVEPOINT s", "INSERT INTO public.notes VALUES ('early')", "RELEASE s"))
	for range 3 {
		a.do("SELECT pg_switch_wal()", "UPDATE public.orders SET who = 'old'")
	}
	b.leave()
	must(t, long.Do(a.ctx(), "COMMIT"))
	a.unconfirmed("INSERT INTO public.orders SELECT i, 'a' FROM generate_series(1001, 1100) AS i", "DELETE FROM public.orders WHERE id = 1")
	third.await("it is ahead of the standby",
		func() bool { return third.get("SELECT min(id) FROM public.orders") == "1001" })
	must(t, a.Kill(a.ctx()))
	fork := b.check().Position
	b.takeOver()
	must(t, a.Start(a.ctx(), database.Replica))

	// Without the ledger's word the commits may be a lone writer's.
	if _, is := errors.AsType[*database.Errant](third.Follow(third.ctx(), b.peer, false)); !is {
		t.Fatal("the third member doesn't wait for a person")
	}

	t.Log("while nothing can be written beside the data, nothing is removed")
	must(t, os.Mkdir(salvage.PartialDir(a.pg.data()), 0o700))
	if syscall.Mount("none", salvage.PartialDir(a.pg.data()), "tmpfs", syscall.MS_RDONLY, "") == nil { // no permission stops root
		err := a.Follow(a.ctx(), b.peer, false)
		must(t, syscall.Unmount(salvage.PartialDir(a.pg.data()), 0))
		if err == nil || !strings.Contains(err.Error(), "can be saved") || a.get("SELECT min(id) FROM public.orders") != "1001" {
			t.Fatalf("it follows with %v", err)
		}
	}

	t.Log("the third member returns when the former primary is the standby, and the ledger has forgotten the fork")
	b.Expect(dbstate.Expected{Fork: fork})
	must(t, errors.Join(a.Follow(a.ctx(), b.peer, true), b.EnableSync(b.ctx(), a.peer)))
	third.rejoin(b)
	for _, n := range []*node{a, third} {
		rows := n.keptText("rows.txt")
		for _, want := range []string{"3 errant transactions", "postgres.public.notes (early)", "(1001,a)", "(1100,a)", "public.orders, deleted at ctid (0,"} {
			if !strings.Contains(rows, want) {
				t.Errorf("%s has kept no %q:\n%s", n.name, want, rows)
			}
		}
		folder := n.keptFolders()[0]
		if wal, _ := filepath.Glob(folder + "/0000*"); len(wal) < 4 || !strings.Contains(n.keptText("records.txt"), "COMMIT") {
			t.Errorf("%s has kept only %q", n.name, wal)
		}
		if problems := fmt.Sprint(n.check().Problems); !strings.Contains(problems, folder) {
			t.Errorf("the status of %s doesn't name %s: %s", n.name, folder, problems)
		}
	}
}

// TestHeartbeatsAreNotMissed: an idle writer went on alone, was restarted, and was given up. Nothing
// proves anything about its tail, and no client has anything in it. The other server never heard of
// its new timeline, and takes the same number.
func TestHeartbeatsAreNotMissed(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	a.do("DROP SEQUENCE IF EXISTS "+heartbeatRow, "INSERT INTO public.orders VALUES (1, 'a')")
	b.leave()
	must(t, a.DisableSync(a.ctx()))
	idle := func(number uint64) {
		_, err := a.CommitHeartbeat(a.ctx(), dbstate.Heartbeat{Data: "shop", Number: number})
		must(t, err)
		a.do("ANALYZE public.orders", "SELECT pg_switch_wal()", "CHECKPOINT")
	}
	idle(1)
	must(t, a.Kill(a.ctx()))
	a.promote()
	idle(2)
	must(t, a.Kill(a.ctx()))
	b.takeOver()
	b.do("INSERT INTO public.orders VALUES (2, 'b')")
	must(t, a.Start(a.ctx(), database.Replica))
	a.rejoin(b)
	if kept := a.keptFolders(); len(kept) > 0 {
		t.Errorf("it has kept %q", kept)
	}
}

// newArchivingPair is a pair with a common archive, which refuses files while it has one named "full".
func newArchivingPair(t *testing.T) (a, b *node, archive string) {
	need.OtherUsers(t)
	dir, err := newDir()
	must(t, err)
	archive = dir + "/data"
	a, b = newPair(t, "archive_mode = on", fmt.Sprintf("restore_command = 'cp %s/%%f %%p 2>/dev/null'", archive),
		fmt.Sprintf("archive_command = 'test ! -e %[1]s/full -a ! -e %[1]s/%%f && cp %%p %[1]s/%%f.new && mv %[1]s/%%f.new %[1]s/%%f'", archive))
	return a, b, archive
}

// switchLog ends the present file of the log, and returns its name. A server that has just opened
// may end that file first. The switch then does nothing, and returns the begin of the next one.
func (n *node) switchLog() string {
	n.t.Helper()
	for {
		n.unconfirmed("SELECT pg_logical_emit_message(true, 'solevip', 'switch')")
		if name := n.get("SELECT CASE WHEN file_offset > 0 THEN file_name ELSE '' END FROM pg_walfile_name_offset(pg_switch_wal())"); name != "" {
			return name
		}
	}
}

func (n *node) awaitFile(path string) {
	n.t.Helper()
	n.await(path+" is there", func() bool { _, err := os.Stat(path); return err == nil })
}

func (n *node) readsArchive() bool {
	return strings.HasPrefix(n.get("SELECT current_setting('restore_command')"), "cp ")
}

// A former primary is compared before it reads the archive, which has the new timeline by then.
func TestAFormerPrimaryIsComparedBeforeItReadsTheArchive(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for name, comeBack := range map[string]func(a, b *node){
		"started by solevip": func(a, b *node) {
			must(a.t, a.Start(a.ctx(), database.Replica))
			if a.readsArchive() {
				a.t.Error("it reads from the archive")
			}
		},
		// The drop-in of an older release only makes it a standby.
		"started past solevip": func(a, b *node) {
			must(a.t, errors.Join(a.pg.data().Write(datadir.StandbyFile, ""), a.process.launch(a.ctx()), a.process.awaitReady(a.ctx())))
			a.await("it has fetched a file of the new timeline", func() bool {
				files, _ := filepath.Glob(a.pg.data().WALPath(b.get("SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)") + "0*"))
				return len(files) > 0
			})
			if _, is := errors.AsType[*database.Errant](a.withoutNote(func() error { return a.Follow(a.ctx(), b.peer, false) })); !is {
				a.t.Error("it takes the archive's file for its own")
			}
			must(a.t, a.Kill(a.ctx()))
			must(a.t, a.Start(a.ctx(), database.Replica))
			// That release also erased the note when it began to follow. The ledger's word is enough.
			h, err := b.pg.data().History(wal.TimelineOf(b.switchLog()))
			must(a.t, errors.Join(err, a.pg.data().WriteNote(datadir.Note{RunID: a.pg.data().Note().RunID, Born: a.pg.data().Note().Born})))
			a.Expect(dbstate.Expected{Fork: h[len(h)-1].Begin.String()})
		},
	} {
		t.Run(name, func(t *testing.T) {
			a, b, archive := newArchivingPair(t)
			a.awaitFile(archive + "/" + a.switchLog())
			must(t, os.WriteFile(archive+"/full", nil, 0o644))
			owed := a.switchLog()
			a.do("INSERT INTO public.orders VALUES (1, 'both')")
			b.leave()
			a.unconfirmed("INSERT INTO public.orders VALUES (2, 'a')")
			must(t, a.Kill(a.ctx()))
			must(t, os.Remove(archive+"/full"))
			b.takeOver()
			if !b.readsArchive() {
				t.Error("the new primary's restore_command is lost")
			}
			b.do("INSERT INTO public.orders SELECT i, 'b' FROM generate_series(3, 2000) AS i")
			b.awaitFile(archive + "/" + b.switchLog())

			comeBack(a, b)
			a.rejoin(b)
			if rows := a.keptText("rows.txt"); !strings.Contains(rows, "(2,a)") {
				t.Errorf("it has kept:\n%s", rows)
			}
			if _, err := os.Stat(archive + "/" + owed); err != nil {
				t.Errorf("the archive has a gap: %v", err)
			}
			if !a.readsArchive() {
				t.Error("its restore_command is lost")
			}
		})
	}
}

// withoutNote runs a step while nothing says whom commits waited for.
func (n *node) withoutNote(step func() error) error {
	was := n.pg.data().Note()
	must(n.t, n.pg.data().WriteNote(datadir.Note{RunID: was.RunID, Born: was.Born}))
	defer func() { must(n.t, n.pg.data().WriteNote(was)) }()
	return step()
}

// TestWhatOnlyTheArchiveHas: both servers have deleted files that the former writer's return needs.
// And a file that the archive refuses is kept.
func TestWhatOnlyTheArchiveHas(t *testing.T) {
	tier.Lab(t)
	a, b, archive := newArchivingPair(t)
	a.do("CHECKPOINT")
	withCheckpoint := a.switchLog()
	a.awaitFile(archive + "/" + a.switchLog())
	must(t, os.WriteFile(archive+"/full", nil, 0o644))
	owed := a.switchLog()
	a.do("INSERT INTO public.orders VALUES (1, 'both')")
	// A server whose restore_command takes longer than its pause between two rounds never rests.
	b.do("ALTER SYSTEM SET restore_command = 'sleep 0.3; false'", "SELECT pg_reload_conf()")
	b.leave()
	a.unconfirmed("SELECT pg_logical_emit_message(true, 'solevip', 'only here')", "CHECKPOINT")
	must(t, a.Kill(a.ctx()))
	must(t, os.Remove(archive+"/full"))
	b.takeOver()
	b.do("INSERT INTO public.orders VALUES (2, 'b')")
	withFork := b.switchLog()
	b.awaitFile(archive + "/" + withFork)
	must(t, errors.Join(os.Remove(a.pg.data().WALPath(withCheckpoint)), os.Remove(b.pg.data().WALPath(withFork)), os.WriteFile(archive+"/full", nil, 0o644)))

	must(t, a.Start(a.ctx(), database.Replica))
	a.rejoin(b)
	if a.keptText(owed) == "" {
		t.Errorf("%s is lost", owed)
	}

	t.Log("a standby that streams at once after a restart gets its restore_command back")
	must(t, errors.Join(a.process.Shutdown(a.ctx()), a.Start(a.ctx(), database.Replica)))
	a.await("there is something to mend", func() bool {
		return slices.ContainsFunc(a.Check(a.ctx()).Problems, func(p dbstate.Problem) bool { return p.Fixable })
	})
	must(t, a.Fix(a.ctx()))
	a.await("it reads from the archive", a.readsArchive)
}

// With an archive a promotion renames the file in which it happens. A standby that is still on the
// timeline before the last one needs that file.
func TestAStandbyFollowsAfterTwoFailoversInARow(t *testing.T) {
	tier.Lab(t)
	a, b, _ := newArchivingPair(t)
	third := newNode(t, "c")
	must(t, third.Start(third.ctx(), database.Replica))
	a.do("INSERT INTO public.orders VALUES (1, 'before')")
	third.rejoin(a)
	third.leave()
	a.do("INSERT INTO public.orders VALUES (2, 'missed')")
	for _, move := range [][2]*node{{a, b}, {b, a}} {
		from, to := move[0], move[1]
		must(t, from.Kill(from.ctx()))
		to.takeOver()
		to.do("INSERT INTO public.orders SELECT max(id) + 1, 'after' FROM public.orders")
		must(t, from.Start(from.ctx(), database.Replica))
		from.await("it follows", func() bool { return from.Follow(from.ctx(), to.peer, false) == nil })
		from.rejoin(to)
	}
	third.rejoin(a)
}
