package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

const needsCopy = "the primary's binary logs don't have the transactions that this replica needs; rebuild the replica: solevip db rebuild"

// errSourceLog is the receiver's error number when the source can't read its binary log for it.
const errSourceLog = "13114"

// Follow implements [database.Server].
func (s *Server) Follow(ctx context.Context, writer database.Peer, partner bool) error {
	return s.with(ctx, func(c session, f facts) error {
		if err := s.forgetOld(); err != nil { // the daemon may have ended while a copy started
			return err
		}
		if !f.on("read_only") {
			if err := s.Close(ctx, false); err != nil {
				return err
			}
		}
		there, err := s.remote(ctx, c, writer)
		if err != nil {
			return err
		}
		defer there.Close()
		if err := s.compare(ctx, c, there, f); err != nil {
			return err
		}
		if err := c.Exec(ctx, "SET GLOBAL super_read_only = ON"); err != nil {
			return err
		}
		if err := s.wait(ctx, false); err != nil { // no commit waits: the server is closed
			return err
		}
		s.noteIndex(f)
		if !f.follows(writer) || s.host.MustLogInAnew(ctx, c.Session, f.replica["last_io_errno"]) {
			if err := s.repoint(ctx, c, there, f, writer); err != nil {
				return err
			}
		}
		return s.resume(ctx, c, f, partner)
	})
}

// follows reports whether replication from the writer is set up, and at least half of it runs.
// Otherwise it is set up from scratch: a crash may have damaged the relay log.
func (f facts) follows(writer database.Peer) bool {
	r := f.replica
	return f.source() == writer.Address && f.byOurAccount() && (r["replica_io_running"] != "No" || r["replica_sql_running"] != "No")
}

// compare fails unless this server's data are an earlier state of the writer's, from which the
// writer's logs lead to the present. Transactions that change no client's data don't count.
func (s *Server) compare(ctx context.Context, c, there session, f facts) error {
	source, err1 := there.Row(ctx, selectVariables("server_id server_uuid gtid_purged"))
	is, err2 := s.differ(ctx, c, there, f)
	own, err3 := c.executed(ctx)
	var received string
	if f.replica["replica_io_running"] == "Yes" {
		received = f.replica["retrieved_gtid_set"]
	}
	purged, err4 := c.lacking(ctx, source["gtid_purged"], own, received)
	switch err := cmp.Or(err1, err2, err3, err4); {
	case err != nil:
		return err
	case source["server_id"] == f.set["server_id"]:
		return fmt.Errorf("the primary and this server have the same server_id, %s: give each its own with SET PERSIST", source["server_id"])
	case source["server_uuid"] == f.set["server_uuid"]:
		return errors.New("the primary and this server have the same server_uuid; rebuild this server: solevip db rebuild")
	case is.extra != "" && !is.harmless:
		return s.describe(ctx, c, is.extra)
	case purged != "":
		return errors.New(needsCopy)
	}
	return nil
}

// repoint replaces the replica's settings and its relay log. It leaves replication stopped.
func (s *Server) repoint(ctx context.Context, c, there session, f facts, writer database.Peer) error {
	cipher, err1 := there.Row(ctx, "SHOW SESSION STATUS LIKE 'Ssl_cipher'")
	filters, err2 := c.filters(ctx)
	f.filters = filters
	if err := cmp.Or(err1, err2, f.takesEverything()); err != nil {
		return err
	}
	if f.replica != nil {
		if err := c.stopReplica(ctx); err != nil {
			return err
		}
		if err := s.compare(ctx, c, there, f); err != nil { // it may have applied more meanwhile
			return err
		}
	}
	tls := 0
	if cipher["value"] != "" {
		tls = 1
	}
	if err := c.Exec(ctx, "RESET REPLICA ALL FOR CHANNEL ''"); err != nil {
		return err
	}
	return s.host.ChangeSource(ctx, c.Session, fmt.Sprintf(`CHANGE REPLICATION SOURCE TO SOURCE_HOST = %s, SOURCE_PORT = %d, SOURCE_SSL = %d,
		GET_SOURCE_PUBLIC_KEY = 1, SOURCE_AUTO_POSITION = 1, SOURCE_CONNECT_RETRY = 1, SOURCE_RETRY_COUNT = 31536000, SOURCE_HEARTBEAT_PERIOD = 0.25`,
		mysqlbase.Quote(writer.Address.Addr().String()), writer.Address.Port(), tls), "SOURCE", there.Login, " FOR CHANNEL ''")
}

// resume starts what is stopped, and waits for the connection. The receiver says whether it
// acknowledges when it connects, so it is restarted when that changes.
func (s *Server) resume(ctx context.Context, c session, f facts, partner bool) error {
	if f.on("rpl_semi_sync_replica_enabled") != partner {
		err := c.Do(ctx, "STOP REPLICA IO_THREAD FOR CHANNEL ''", "SET GLOBAL rpl_semi_sync_replica_enabled = "+mysqlbase.OnOff(partner))
		if err != nil {
			return err
		}
	}
	if err := c.Exec(ctx, "START REPLICA FOR CHANNEL ''"); err != nil {
		return err
	}
	return mysqlbase.Until(ctx, func() (bool, error) {
		r, _, err := c.replica(ctx)
		switch {
		case err != nil || r["replica_io_running"] == "Yes" && r["source_log_file"] != "":
			return true, err
		case r["last_io_errno"] == errSourceLog:
			return true, fmt.Errorf("%s (the server reports: %s)", needsCopy, r["last_io_error"])
		case r["replica_io_running"] == "Connecting":
			const receiver = " REPLICA IO_THREAD FOR CHANNEL ''"
			if err := s.host.SqueezeReceiverIn(ctx, c.Session, r["last_io_errno"], facts{replica: r}.source(), "STOP"+receiver, "START"+receiver); err != nil {
				return true, err
			}
		}
		return r["replica_io_running"] == "No", fmt.Errorf("the replica isn't connected to the primary: %s", r["last_io_error"])
	})
}
