package mariadb

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/local"
)

// schedulerNote names the server process whose event scheduler a demotion has stopped. Without it, a
// daemon that starts after a killed switchover would take that for an operator's choice.
const schedulerNote = "solevip-scheduler-paused"

func (d *dataDir) notePausedScheduler(server local.Process) error {
	return confine.WriteNote(filepath.Join(d.o.Data, schedulerNote), fmt.Append(nil, server))
}

func (d *dataDir) forgetPausedScheduler() error { return d.removeNote(schedulerNote) }

// resumeScheduler starts the scheduler of a primary whose demotion was neither completed nor undone.
func (d *dataDir) resumeScheduler(ctx context.Context, c *session, f facts) error {
	noted, err := local.ReadNote(filepath.Join(d.o.Data, schedulerNote))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && string(noted) == fmt.Sprint(f.process) {
		err = c.Exec(ctx, "SET GLOBAL event_scheduler = ON")
	}
	if err != nil {
		return err
	}
	return d.forgetPausedScheduler()
}
