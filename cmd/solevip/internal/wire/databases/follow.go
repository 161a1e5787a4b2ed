package databases

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/database/dbdriver"
	"github.com/solevip/solevip/database/locate"
	"github.com/solevip/solevip/internal/host/durable"
	"github.com/solevip/solevip/internal/host/sleep"
)

const firstPause, longestPause = 2 * time.Second, 30 * time.Second // between two searches

// recordOf ignores --state-dir, because the commands in the server's unit don't know it.
func recordOf(g config.Group) string { return app.DefaultStateDir + "/server-" + g.Name + ".json" }

// Locate finds a group's server on this node. It completes the query from the configuration.
func Locate(g config.Group, q locate.Query) (locate.Found, error) {
	b := g.Database
	q.Keys, q.Group, q.Record = locate.Place{Unit: b.Unit, Data: b.Data, Socket: b.Socket, Port: b.Port}, g.Name, recordOf(g)
	q.NoSystemd = b.Control != ""
	if b.PortOmitted && !q.NoSystemd {
		q.Keys.Port = 0
	}
	if _, err := os.ReadFile(b.PasswordFile); err != nil && b.PasswordFile != "" && b.Password.Reveal() == "" {
		return locate.Found{}, fmt.Errorf("database.password_file: %w", err)
	}
	return dbdriver.Locators[b.Kind].Find(q)
}

// Recorded reports whether the daemon has recorded a running server, and so manages that one.
func Recorded(g config.Group, f locate.Found) bool {
	return f.PID == 0 || locate.ReadRecord(recordOf(g)).Place == f.Place
}

// record stores the place of a running server. After a failure, the next search tries again.
func record(g config.Group, f locate.Found) {
	text, _ := json.Marshal(f)
	_ = os.Mkdir(app.DefaultStateDir, 0o700)
	_ = durable.WriteFile(recordOf(g), text)
}

// follow keeps the record current, and reloads when the server has moved or is found at last. Only
// a reload changes the driver, the guard's port and the members' addresses together.
func (s server) follow(ctx context.Context, g config.Group, log *slog.Logger, reload func(context.Context)) {
	for pid, pause := 0, firstPause; ctx.Err() == nil; {
		if s.mayHaveMoved(g, pid) {
			if now, err := s.search(g, log, pause); err == nil && (s.err != nil || now.Place != s.Place) {
				log.Info("found the database server in a new place, which needs a reload", "group", g.Name, "place", now.Place)
				reload(ctx)
				pause = min(2*pause, longestPause)
			} else {
				pid = now.PID
				if err == nil && !Recorded(g, now) {
					record(g, now)
				}
			}
		}
		sleep.For(ctx, pause)
	}
}

// mayHaveMoved is false while the process of a recorded server runs.
func (s server) mayHaveMoved(g config.Group, pid int) bool {
	_, gone := os.Stat(fmt.Sprint("/proc/", pid))
	return gone != nil || s.err != nil || locate.ReadRecord(recordOf(g)).Place != s.Place
}

// search locates a server again. A lost one counts as found only if its driver can be built.
func (s server) search(g config.Group, log *slog.Logger, within time.Duration) (locate.Found, error) {
	now, err := Locate(g, locate.Query{Within: within})
	if err == nil && s.err != nil {
		_, err = Driver(g, now.Place, "", log, nil) // an unused driver needs no Stop
	}
	return now, err
}
