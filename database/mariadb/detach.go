package mariadb

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/setup"
)

// Detach implements [database.Detacher]. The drop-in goes last: while it is there, the package
// can't be removed.
func (s *Server) Detach(ctx context.Context, writer bool) ([]database.Step, error) {
	f, err := s.ask(ctx)
	if err != nil {
		return nil, err
	}
	var steps []database.Step
	if f.set["rpl_semi_sync_master_enabled"] == "ON" || f.set["rpl_semi_sync_slave_enabled"] == "ON" || f.set["rpl_semi_sync_master_timeout"] == mysqlbase.WaitForever {
		steps = append(steps, database.Step{Text: "turn semi-synchronous replication off: commits no longer wait for a replica", Do: s.with((*session).endSemiSync)})
	}
	if writer && f.set["read_only"] != "OFF" {
		steps = append(steps, database.OpenStep(s))
	}
	files, err := s.ordinaryFiles(writer)
	steps = append(steps, files...)
	if s.o.Control == "" {
		steps = append(steps, s.host.Unit().Detach(ctx)...)
	}
	return steps, err
}

// receiverTime is how long the restart of a replica's receiver may take.
const receiverTime = 30 * time.Second

// endSemiSync has the server neither wait nor acknowledge. A replica goes on replicating.
func (c *session) endSemiSync(ctx context.Context) error {
	f, err := c.facts(ctx)
	if err != nil {
		return err
	}
	if err := c.s.wait(ctx, false); err != nil {
		return err
	}
	if err := c.s.liftBars(ctx, true); err != nil {
		return err
	}
	off := []string{"SET GLOBAL rpl_semi_sync_slave_enabled = OFF"}
	if f.replica != nil && f.replica["slave_sql_running"] == "Yes" {
		// A receiver says whether it acknowledges when it connects.
		if err := c.s.host.AwaitUnpaired(ctx, c.Session, f.replica.source(), "rpl_semi_sync_master_enabled"); err != nil {
			return err
		}
		off = []string{"SET GLOBAL rpl_semi_sync_slave_kill_conn_timeout = 1", "STOP SLAVE IO_THREAD", off[0], "START SLAVE IO_THREAD"}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), receiverTime) // Ctrl-C must not leave the receiver stopped
	defer cancel()
	return c.Do(ctx, append(off, "SET GLOBAL rpl_semi_sync_master_timeout = DEFAULT")...)
}

// ordinaryFiles are the steps that rewrite solevip's settings, under each name that a release gave the file.
func (s *Server) ordinaryFiles(writer bool) (steps []database.Step, err error) {
	own := s.settingsFile()
	if own == "" {
		return nil, nil
	}
	paths := []string{own, filepath.Join(filepath.Dir(own), formerName), filepath.Join(filepath.Dir(own), settingsName)}
	slices.Sort(paths)
	found := false
	for _, path := range slices.Compact(paths) {
		text, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		found = true
		steps = append(steps, rewrite(path, string(text), writer)...)
	}
	if !found && !writer { // it was never set up, and would start writable
		return rewrite(own, "[mariadbd]\n", false), nil
	}
	return steps, nil
}

func rewrite(path, was string, writer bool) []database.Step {
	text, starts := ordinary(was, writer), "read-only"
	if text == was {
		return nil
	}
	if writer {
		starts = "writable"
	}
	return []database.Step{{
		Text: "rewrite " + path + ": the server starts " + starts + ", without the unlimited semi-sync timeout; other settings stay",
		Do:   func(context.Context) error { return setup.Put(path, text) },
	}}
}

// noEvents is for a replica: scheduled events write past read_only. Its comment tells it from a line
// of the administrator's.
const noEvents = "event_scheduler = OFF # by solevip db detach"

// ordinary is the settings file of a detached server. Lines that somebody else added stay.
func ordinary(was string, writer bool) string {
	text := "# Left by solevip db detach. The server needs these settings; solevip doesn't manage it any more.\n[mariadbd]\n"
	if !writer {
		text += "read_only = ON\n" + noEvents + "\n"
	}
	if _, below, found := strings.Cut(was, "[mariadbd]\n"); found {
		was = below
	}
	for line := range strings.Lines(was) {
		line = strings.TrimSuffix(line, "\n")
		name, _, _ := strings.Cut(line, "=")
		if name = strings.TrimSpace(name); name != "read_only" && line != noEvents && !strings.HasPrefix(name, "rpl_semi_sync_") {
			text += line + "\n"
		}
	}
	return text
}
