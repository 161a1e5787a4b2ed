package postgresql

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/localwal"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// shelf is an archive that fails while its directory is away.
type shelf struct {
	t   *testing.T
	dir string
}

func newShelf(t *testing.T) shelf {
	need.OtherUsers(t)
	dir, err := newDir()
	must(t, err)
	return shelf{t, dir + "/data"}
}

func (s shelf) fail()    { must(s.t, os.Chmod(s.dir, 0o500)) }
func (s shelf) recover() { must(s.t, os.Chmod(s.dir, 0o700)) }

// command refuses a file that the archive has, like the example in PostgreSQL's manual.
func (s shelf) command() string {
	return fmt.Sprintf("archive_command = 'test ! -e %[1]s/%%f && cp %%p %[1]s/%%f.$$ && mv %[1]s/%%f.$$ %[1]s/%%f'", s.dir)
}

func (s shelf) restore() string {
	return fmt.Sprintf("restore_command = 'cp %s/%%f %%p 2>/dev/null'", s.dir)
}

// tendUntil mends what a server says is mendable, as the keeper does, until something is so.
func (n *node) tendUntil(what string, is func(dbstate.State) bool) {
	n.t.Helper()
	n.sees(what, func(s dbstate.State) bool {
		if slices.ContainsFunc(s.Problems, func(p dbstate.Problem) bool { return p.Fixable }) {
			must(n.t, n.Fix(n.ctx()))
		}
		return is(s)
	})
}

func reports(s dbstate.State, code problem.Code) bool {
	return slices.ContainsFunc(s.Problems, func(p dbstate.Problem) bool { return p.Code == code && p.Warns })
}

// fills waits until the archive has a writer's history file, and each segment from one on.
func (s shelf) fills(n *node, first string) {
	s.t.Helper()
	last := n.switchLog()
	l := logs{own: localwal.Log{SegmentSize: 1 << 20}}
	var err error
	l.own.History, err = n.pg.data().History(wal.TimelineOf(last))
	must(s.t, err)
	names := []string{wal.TimelineOf(last).HistoryFile(), wal.TimelineOf(first).HistoryFile()}
	for at := wal.LSN(0); !slices.Contains(names, last); at += l.own.SegmentSize {
		if name := l.name(l.own.History, at); name[8:] >= first[8:] {
			names = append(names, name)
		}
	}
	n.tendUntil(fmt.Sprint("the archive has ", names), func(dbstate.State) bool {
		return !slices.ContainsFunc(names, func(name string) bool { _, err := os.Stat(s.dir + "/" + name); return err != nil })
	})
}

func (n *node) heartbeat() {
	n.t.Helper()
	_, err := n.CommitHeartbeat(n.ctx(), heartbeat(1))
	must(n.t, err)
}

// The next primary archives the backlog without help from the former one.
func TestTheNextPrimaryArchivesTheBacklog(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	library := func(s shelf) []string {
		return []string{"archive_mode = on", "archive_library = basic_archive", "basic_archive.archive_directory = '" + s.dir + "'"}
	}
	for name, c := range map[string]struct {
		settings func(shelf) []string
		planned  bool
	}{
		"a command, in a failover":   {func(s shelf) []string { return []string{"archive_mode = on", s.command()} }, false},
		"a library, in a switchover": {library, true},
		"always, in a failover":      {func(s shelf) []string { return []string{"archive_mode = always", s.command(), s.restore()} }, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShelf(t)
			if bin, _ := programs(); c.planned && (strings.Contains(bin, "13") || strings.Contains(bin, "14")) {
				tier.Skip(t, tier.Inapplicable, "archive_library came with version 15")
			}
			s.fail()
			a, b := newPair(t, c.settings(s)...)
			first := a.switchLog()
			a.switchLog()
			if c.planned {
				must(t, a.Demote(a.ctx(), true))
			} else {
				a.heartbeat()
				must(t, a.Kill(a.ctx()))
			}
			s.recover()
			b.takeOver()
			s.fills(b, first)
			a.followsAsItIs(b)
			if kept := a.keptFolders(); len(kept) > 0 {
				t.Errorf("the former primary reports a gap: %q", kept)
			}
		})
	}
}

// TestAFileThatIsInheritedInVain blocks no archiver: the former writer had archived it at the last moment.
func TestAFileThatIsInheritedInVain(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for name, c := range map[string]struct{ restores, hidden bool }{
		"restore_command finds it":    {restores: true, hidden: true},
		"archive_command names it":    {},
		"nothing finds it; it's kept": {hidden: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShelf(t)
			settings := []string{"archive_mode = on", s.command()}
			if c.hidden {
				settings[1] = strings.Replace(settings[1], "test ! -e", "! test -e", 1)
			}
			if c.restores {
				settings = append(settings, s.restore())
			}
			a, b := newPair(t, settings...)
			a.awaitFile(s.dir + "/" + a.switchLog())
			a.await("all is archived", func() bool { return len(a.pg.readyFiles()) == 0 })
			a.heartbeat()
			twice := a.switchLog()
			a.do("INSERT INTO public.orders VALUES (1, 'both')")
			a.awaitFile(s.dir + "/" + twice)
			must(t, a.Kill(a.ctx()))
			b.takeOver()
			b.switchLog()
			s.fills(b, twice)
			b.tendUntil("its archiver has nothing left", func(dbstate.State) bool { return len(b.pg.readyFiles()) == 0 })
			if reports(b.check(), problem.ArchiveGap) != (c.hidden && !c.restores) {
				t.Errorf("%+v", b.check().Problems)
			}
		})
	}
}

// Both servers report WAL that only the former primary has. It is archived when the archive works
// again.
func TestWhatOnlyTheFormerPrimaryHas(t *testing.T) {
	tier.Lab(t)
	s := newShelf(t)
	s.fail()
	a, b := newPair(t, "archive_mode = on", s.command(), s.restore())
	first := a.switchLog()
	a.switchLog()
	a.heartbeat()
	must(t, a.Kill(a.ctx()))
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	must(t, os.Remove(b.pg.data().WALPath(first)))
	must(t, b.Promote(b.ctx(), false))
	a.followsAsItIs(b)
	for _, n := range []*node{a, b} {
		n.sees("it reports the gap", func(s dbstate.State) bool { return reports(s, problem.ArchiveGap) })
	}
	s.recover()
	for _, n := range []*node{a, b} {
		n.tendUntil("the gap is closed", func(s dbstate.State) bool { return !reports(s, problem.ArchiveGap) })
	}
	s.fills(b, first)
	if left, _ := filepath.Glob(a.dir + "/data-extra*"); len(left) > 0 {
		t.Errorf("still kept: %q", left)
	}
}
