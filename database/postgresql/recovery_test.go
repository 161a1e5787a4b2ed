package postgresql

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestPointInTimeRecovery restores a standby's backup while its primary is still running.
func TestPointInTimeRecovery(t *testing.T) {
	tier.Long(t)
	const target = "recovery_target_name = 'here'\n"
	for _, c := range []struct{ name, file, settings, rows string }{
		{"pause", datadir.SettingsFile, target, "1"},
		{"promote", "postgresql.conf", target + "recovery_target_action = promote\nrecovery_target_timeline = current\n", "1"},
		{"resumed by hand", datadir.SettingsFile, target, "1"},
		{"no target", datadir.SettingsFile, "", "2"},
		{"beyond the archive", datadir.SettingsFile, "recovery_target_name = 'nowhere'\n", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			shelf := newShelf(t)
			a, b := newServers(t, "archive_mode = on", shelf.command())
			backup, data := newShelf(t).dir, b.pg.data()
			_, err := b.pg.programs.Output(b.ctx(), "pg_basebackup", "-N", "-cfast", "-D"+backup, "-h"+b.pg.o.Socket, fmt.Sprint("-p", b.pg.o.Port))
			must(t, err)
			a.do("INSERT INTO public.orders VALUES (1, 'kept')", "SELECT pg_create_restore_point('here')", "INSERT INTO public.orders VALUES (2, 'archived')")
			last := a.switchLog()
			a.await("the archive", func() bool { _, err := os.Stat(filepath.Join(shelf.dir, last)); return err == nil })
			a.do("INSERT INTO public.orders VALUES (3, 'only streamed')")
			must(t, b.process.Shutdown(b.ctx()))
			must(t, os.RemoveAll(string(data)))
			must(t, os.Rename(backup, string(data)))
			text, _ := data.Read(c.file)
			must(t, data.Write(c.file, string(text)+shelf.restore()+"\n"+c.settings))
			must(t, data.Write(datadir.RecoveryFile, ""))
			if s := b.Check(b.ctx()); s.Recovery != dbstate.Recovering {
				t.Fatalf("the request goes unseen: %+v", s)
			}
			must(t, b.Start(b.ctx(), database.Replica))
			if c.rows == "" {
				if _, err := b.CatchUp(b.ctx()); err == nil || b.change().Recovery != dbstate.Recovering {
					t.Fatalf("the recovery has ended before its target: %v", err)
				}
				return
			}
			b.sees("the target", func(s dbstate.State) bool { return s.Recovery == dbstate.Recovered })
			must(t, b.process.Shutdown(b.ctx()))
			must(t, b.Start(b.ctx(), database.Primary))
			b.sees("the target after a restart", func(s dbstate.State) bool { return s.Recovery == dbstate.Recovered })
			if c.name == "resumed by hand" {
				b.do("SELECT pg_wal_replay_resume()")
				b.sees("the promotion", func(s dbstate.State) bool { return s.Writable })
			}
			b.takeOver()
			got := b.get("SELECT count(*) || current_setting('recovery_target_name') || current_setting('recovery_target_timeline') FROM public.orders")
			if s := b.change(); got != c.rows+"latest" || !s.Writable || data.Recovering() {
				t.Errorf("rows and target are %s: %+v", got, s)
			}
		})
	}
}

func TestARewindKeepsTheServersLog(t *testing.T) {
	tier.Long(t)
	a, b := newServers(t, "logging_collector = on", "log_directory = 'messages'", "log_filename = 'today'")
	b.takeOver()
	a.do("DO $$BEGIN RAISE LOG 'last words'; END$$", "CHECKPOINT")
	was := a.pg.data().Note().RunID
	must(t, a.Follow(a.ctx(), b.peer, true))
	if text, err := a.pg.data().Read("messages/today"); !strings.Contains(string(text), "last words") || a.pg.data().Note().RunID == was {
		t.Errorf("no rewind, or the log is lost: %v\n%s", err, text)
	}
}
