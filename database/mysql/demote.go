package mysql

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
)

var errWaits = errors.New("commits are waiting for a semi-sync acknowledgement, and no replica is responding")

// heartbeatGrace is how long a demotion waits for the standby to acknowledge a heartbeat.
const heartbeatGrace = 100 * time.Millisecond

// Demote must kill a server on which a client's commit waits in vain: super_read_only waits for
// that commit, and KILL only disconnects its client.
func (r *role) Demote(ctx context.Context, patient bool) error {
	return r.host.DemoteOrKill(ctx, patient, r.demoteGracefully)
}

func (r *role) demoteGracefully(ctx context.Context, patient bool) error {
	return r.db.with(ctx, func(c session, f facts) error {
		f, err := r.beginDemotion(ctx, c, f)
		if err != nil {
			return err
		}
		if f.on("super_read_only") && f.waiting() == 0 { // as after a drain
			return r.disconnectClients(ctx, c, f)
		}
		var commits waitTimer
		commits.stuck(time.Now(), f)
		cutOff := func() error {
			f, err := r.db.clearHeartbeat(ctx, c, heartbeatGrace)
			if err != nil {
				return err
			}
			if commits.stuck(time.Now(), f) {
				return errWaits
			}
			return r.disconnectClients(ctx, c, f)
		}
		if err := c.ReadOnly(ctx, "super_read_only", patient, cutOff); err != nil {
			return err
		}
		return cutOff() // so that clients reconnect to the next primary
	})
}

// beginDemotion records the process for [role.UndoDemote], and releases a waiting heartbeat.
func (r *role) beginDemotion(ctx context.Context, c session, f facts) (_ facts, err error) {
	if !f.on("read_only") {
		r.mu.Lock()
		r.demoted = f.process
		r.mu.Unlock()
	}
	if f.onlyHeartbeatWaits() {
		f, err = r.db.clearHeartbeat(ctx, c, heartbeatGrace)
	}
	if err == nil && f.stranded() {
		err = errWaits
	}
	return f, err
}

func (r *role) disconnectClients(ctx context.Context, c session, f facts) error {
	for _, t := range f.threads {
		switch {
		case t["user"] == "system user" || t["user"] == mysqlbase.Account || r.host.Owns(t["id"], f.process):
		case t["command"] == "Daemon" || t["command"] == "Killed" || strings.HasPrefix(t["command"], "Binlog Dump"):
		default:
			if err := c.Kill(ctx, t["id"]); err != nil {
				return err
			}
		}
	}
	return nil
}

// PrepareStop demotes or kills the server, because an orderly stop acknowledges waiting commits.
// Clients stay locked out until the next start, even if the daemon promotes the server before that.
func (r *role) PrepareStop(ctx context.Context) error {
	return r.host.DemoteOrKill(ctx, false, func(ctx context.Context, patient bool) error {
		// Demote first: offline_mode also disconnects the standby, which commits may need.
		if err := r.demoteGracefully(ctx, patient); err != nil {
			return err
		}
		if _, err := mysqlbase.Once(ctx, r.host.Switch, "SET GLOBAL offline_mode = ON"); err != nil {
			return err
		}
		return r.demoteGracefully(ctx, patient)
	})
}

func (r *role) UndoDemote(ctx context.Context) error {
	return r.db.with(ctx, func(c session, f facts) error {
		r.mu.Lock()
		demoted := r.demoted
		r.demoted = local.Process{}
		r.mu.Unlock()
		switch {
		case !f.on("read_only"):
			return nil
		case demoted != f.process || f.replica != nil:
			return errors.New("the server was restarted or became a replica after it was demoted")
		}
		return c.Exec(ctx, "SET GLOBAL read_only = OFF")
	})
}
