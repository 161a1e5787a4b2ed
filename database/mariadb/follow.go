package mariadb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// Errors of a receiver that don't pass by themselves.
var hopeless = map[string]string{
	"1236": "the primary's binary logs don't have the transactions that this replica needs; rebuild the replica: solevip db rebuild",
	"1593": "replication from the primary failed with a fatal error",
	"1045": "the primary refuses the login of the replication account",
}

// errReplicaFiles is the answer of a server that can't read its relay log, or where it stood in it.
const errReplicaFiles = 1201

// Follow implements [database.Server]. A power cut may have torn the replica's files. None of its
// threads starts then, so nothing is lost when it is set up from scratch.
func (s *Server) Follow(ctx context.Context, writer database.Peer, partner bool) error {
	c, err := s.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := s.followAsIs(ctx, c, writer, partner); !mysqlbase.Is(err, errReplicaFiles) {
		return err
	}
	if err := c.Exec(ctx, "RESET SLAVE ALL"); err != nil {
		return err
	}
	return s.followAsIs(ctx, c, writer, partner)
}

// followAsIs keeps what is right about the replica.
func (s *Server) followAsIs(ctx context.Context, c *session, writer database.Peer, partner bool) error {
	if err := s.settle(ctx, c); err != nil {
		return err
	}
	f, err := c.facts(ctx)
	if err != nil {
		return err
	}
	if f.set["read_only"] == "OFF" || f.set["event_scheduler"] == "ON" {
		if err := s.Close(ctx, false); err != nil {
			return err
		}
	}
	if f.follows(writer) && !s.host.MustLogInAnew(ctx, c.Session, f.replica["last_io_errno"]) {
		return c.resume(ctx, f, partner)
	}
	if err := f.takesEverything(); err != nil {
		return err
	}
	if err := s.liftBars(ctx, true); err != nil {
		return err
	}
	there, err := s.logIn(ctx, c, writer)
	if err != nil {
		return err
	}
	defer there.Close()
	source, err := there.Row(ctx, "SELECT @@global.server_id AS id, @@global.gtid_binlog_state AS state, @@have_ssl AS tls")
	if err != nil {
		return err
	}
	if source["id"] == f.set["server_id"] {
		return fmt.Errorf("%s and this server have the same server_id, %s: give each its own", writer.Node, source["id"])
	}
	from, err := s.compare(ctx, c, source["state"])
	if err != nil {
		return err
	}
	if err := c.beginAt(ctx, from); err != nil {
		return err
	}
	follow := func() error { return c.follow(ctx, writer, there.Login, partner, source["tls"] == "YES") }
	if !partner {
		if err := c.refetch(ctx, source["state"], follow); err != nil {
			return err
		}
	}
	if err := follow(); err != nil {
		return err
	}
	if err := s.forgetCrash(); err != nil || from == nil {
		return err
	}
	if f, err = c.nextApplied(ctx, from.String()); err != nil || !s.mayStepOver(f) {
		return err
	}
	return c.stepOver(ctx, f)
}

// follows reports whether the settings are right already.
func (f facts) follows(writer database.Peer) bool {
	return f.replica != nil && f.replica.source() == writer.Address && f.replica["using_gtid"] == "Slave_Pos" && f.set["rpl_semi_sync_master_enabled"] == "OFF"
}

// resume starts what is stopped, and has the receiver connect again if it is to acknowledge from
// now on, or no more. The applier goes on meanwhile: with one of the threads, what was received
// stays.
func (c *session) resume(ctx context.Context, f facts, partner bool) error {
	if f.replica["slave_sql_running"] != "Yes" {
		if err := c.startApplier(ctx, f); err != nil {
			return err
		}
	}
	answers := mysqlbase.OnOff(partner)
	if f.replica["slave_io_running"] == "Yes" && f.set["rpl_semi_sync_slave_enabled"] == answers {
		return nil
	}
	if f.set["rpl_semi_sync_slave_enabled"] != answers {
		if err := c.Do(ctx, "SET GLOBAL rpl_semi_sync_slave_kill_conn_timeout = 1", "STOP SLAVE IO_THREAD", "SET GLOBAL rpl_semi_sync_slave_enabled = "+answers); err != nil {
			return err
		}
	}
	if err := c.Exec(ctx, "START SLAVE IO_THREAD"); err != nil {
		return err
	}
	return c.receives(ctx, false)
}

// startApplier leaves it to the applier to say what is wrong with a log that isn't harmless.
func (c *session) startApplier(ctx context.Context, f facts) error {
	if c.s.mayStepOver(f) {
		if err := c.stepOver(ctx, f); !errors.Is(err, errHarmful) {
			return err
		}
	}
	return c.Exec(ctx, "START SLAVE SQL_THREAD")
}

// compare fails with an [*database.Extra] where this server's log has what the writer's lacks. If all
// of that is harmless, it returns where the log ends without it.
func (s *Server) compare(ctx context.Context, c *session, state string) (from position, err error) {
	own, err := c.Row(ctx, "SELECT @@global.gtid_binlog_state AS state, @@global.gtid_binlog_pos AS last, @@global.gtid_slave_pos AS applied")
	if err != nil {
		return nil, err
	}
	theirs, err1 := parsePosition(state)
	logged, err2 := parsePosition(own["state"])
	last, err3 := parsePosition(own["last"])
	applied, err4 := parsePosition(own["applied"])
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return nil, err
	}
	if err := s.refuseReused(ctx, c, theirs, logged, applied); err != nil {
		return nil, err
	}
	passed := s.passed(last)
	logged = slices.DeleteFunc(logged, func(g gtid) bool { return slices.Contains(passed, g) })
	// What was applied is in the log as well, except on a new copy, whose log is empty.
	all := append(logged, applied...)
	extra := all.beyond(theirs).unique()
	if len(extra) == 0 {
		return nil, nil
	}
	isExtra := func(g gtid) bool { return !theirs.has(g) && !passed.has(g) }
	end, err := c.harmlessTail(ctx, extra, isExtra)
	if from = slices.DeleteFunc(append(all, end...), func(g gtid) bool { return !theirs.has(g) }).last(); err != nil || len(from) == 0 {
		return nil, s.extra(ctx, c, extra, theirs)
	}
	return from, s.notePassed(extra)
}

// beginAt stops the replica, and has it begin at a position; without one, where its data end.
func (c *session) beginAt(ctx context.Context, from position) error {
	// Nobody waits any more: the server is closed, and its sessions have ended.
	if err := c.Do(ctx, "SET GLOBAL rpl_semi_sync_slave_kill_conn_timeout = 1", "STOP SLAVE", "SET GLOBAL rpl_semi_sync_master_enabled = OFF"); err != nil {
		return err
	}
	set := func(at position) error {
		return c.Exec(ctx, "SET GLOBAL gtid_slave_pos = "+mysqlbase.Quote(at.String()))
	}
	if from != nil {
		return c.leniently(ctx, func() error { return set(from) })
	}
	f, err := c.variables(ctx)
	if err != nil || f.position().String() == f.set["gtid_slave_pos"] {
		return err
	}
	return set(f.position())
}

// follow starts a replica that is stopped. Its receiver says whether it acknowledges when it
// connects, so that is set before.
func (c *session) follow(ctx context.Context, writer database.Peer, l mysqlbase.Login, partner, tls bool) error {
	before, err := c.replica(ctx)
	if err != nil {
		return err
	}
	change := fmt.Sprintf(`CHANGE MASTER TO MASTER_HOST = %s, MASTER_PORT = %d, MASTER_USE_GTID = slave_pos,
		MASTER_CONNECT_RETRY = 1, MASTER_HEARTBEAT_PERIOD = 0.25, MASTER_SSL = %s`,
		mysqlbase.Quote(writer.Address.Addr().String()), writer.Address.Port(), strconv.Itoa(map[bool]int{true: 1}[tls]))
	if before["master_ssl_ca_file"] != "" && !c.s.host.Verifies() { // otherwise it keeps its default: 11.4 verifies without a CA
		change += ", MASTER_SSL_VERIFY_SERVER_CERT = 0"
	}
	if err := c.s.host.ChangeSource(ctx, c.Session, change, "MASTER", l, ""); err != nil {
		return err
	}
	if err := c.Do(ctx, "SET GLOBAL slave_net_timeout = 10", "SET GLOBAL rpl_semi_sync_slave_enabled = "+mysqlbase.OnOff(partner), "START SLAVE"); err != nil {
		return err
	}
	return c.receives(ctx, before == nil)
}

// receives waits until something has come from the source since: a receiver that is connected may
// still be refused what it asks for. A new replica needn't wait for a heartbeat, since the source names
// a file only when it has accepted the position.
func (c *session) receives(ctx context.Context, isNew bool) error {
	before := ""
	return mysqlbase.Until(ctx, func() (bool, error) {
		r, err := c.replica(ctx)
		if err != nil {
			return true, err
		}
		beats, err := c.Row(ctx, "SELECT variable_value AS n FROM information_schema.global_status WHERE variable_name = 'Slave_received_heartbeats'")
		if err != nil {
			return true, err
		}
		text := r["last_io_error"]
		if why, known := hopeless[r["last_io_errno"]]; known {
			return true, fmt.Errorf("%s (the server reports: %s)", why, text)
		}
		if r["slave_io_running"] == "Connecting" && r["slave_sql_running"] == "Yes" {
			if err := c.s.host.SqueezeReceiverIn(ctx, c.Session, r["last_io_errno"], r.source(), "STOP SLAVE IO_THREAD", "START SLAVE IO_THREAD"); err != nil {
				return true, err
			}
		}
		if r["slave_io_running"] != "Yes" {
			return false, fmt.Errorf("the replica isn't connected to the primary: %s", text)
		}
		now := beats["n"] + " " + r["gtid_io_pos"]
		if before == "" {
			before = now
		}
		return now != before || isNew && r["master_log_file"] != "", nil
	})
}
