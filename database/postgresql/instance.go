package postgresql

import (
	"context"
	"strings"
	"sync/atomic"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/backlog"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/install"
	"github.com/solevip/solevip/database/postgresql/internal/limits"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/postmaster"
	"github.com/solevip/solevip/database/postgresql/internal/slotsync"
	"github.com/solevip/solevip/database/postgresql/internal/tablespace"
	"github.com/solevip/solevip/internal/host/proc"
)

// instance locates the local server's files, programs and processes.
type instance struct {
	o         Options
	owner     proc.User // runs the server's programs
	uid       int
	ownerName string
	programs  *install.Programs

	onTrial atomic.Bool   // see [local.Exchange.OnTrial]
	editing chan struct{} // the lock of [instance.exclusively]

	ownLogins pgsql.LoginCount
}

func (pg *instance) data() datadir.Dir { return datadir.Dir(pg.o.Data) }

func (pg *instance) autoconf() autoconf.File { return autoconf.In(pg.data()) }

func (pg *instance) limits() limits.Overrides { return limits.Of(pg.data(), pg.programs) }

func (pg *instance) kernel() postmaster.Of { return postmaster.Of(pg.o.Data) }

func (pg *instance) postmaster() local.Process { return pg.kernel().First() }

func (pg *instance) processes() []local.Process { return pg.kernel().All() }

func (pg *instance) endpoint() pgsql.Endpoint {
	return pgsql.Endpoint{
		Dir: pg.o.Socket, Port: pg.o.Port, User: pg.o.User, Password: pg.o.Password, UID: pg.uid,
		Processes: pg.kernel(), Logins: &pg.ownLogins,
	}
}

func (pg *instance) runs() bool { return pg.postmaster().Runs() || len(pg.kernel().Working()) > 0 }

// ownFiles are the files in the data directory that belong to this node. pg_rewind and a
// base backup would replace them with the primary's.
var ownFiles = []string{"*.conf", "*.crt", "*.key", "*.pem"}

// exchange replaces the data directory. It keeps this node's configuration files, and leaves the
// WAL and the tablespaces on their disks.
func (pg *instance) exchange() local.Exchange {
	logs := []string{"log", "pg_log", "logfile", "*.log", "*.csv"}
	return local.Exchange{Data: pg.o.Data, Vital: "global", Identity: datadir.ControlFile, Own: ownFiles, Logs: logs, Linked: "pg_wal", Spaces: "pg_tblspc", OnTrial: pg.onTrial.Load()}
}

// exchangeWithLogs also keeps a log_directory with an unusual name.
func (pg *instance) exchangeWithLogs(ctx context.Context) local.Exchange {
	e := pg.exchange()
	dir, _ := pg.programs.Setting(ctx, "log_directory")
	name, _, _ := strings.Cut(e.Relative(strings.TrimSpace(dir)), "/")
	if name != "base" && name != e.Vital && (!strings.HasPrefix(name, "pg_") || name == "pg_logs") { // those hold data
		e.Logs = append(e.Logs, name)
	}
	return e
}

// directories lists where the server writes. pg_wal may be a link to another disk.
func (pg *instance) directories() []string {
	return append([]string{pg.o.Data, pg.data().Path("pg_wal")}, pg.exchange().SpaceDirs()...)
}

func (pg *instance) diskWork() uint64 {
	var ids []int
	for _, p := range pg.processes() {
		ids = append(ids, p.ID)
	}
	return gauge.DiskWork(ids...)
}

func (pg *instance) readyFiles() []string { return backlog.Log{Data: pg.o.Data}.Ready() }

// plantSlots gives a server that is about to start the copies of replication slots that wait for it.
func (pg *instance) plantSlots() {
	if err := slotsync.Plant(pg.data(), pg.runs); err != nil {
		pg.o.Log.Warn("the server starts without the new copies of replication slots", "err", err)
	}
}

// exclusively orders the changes of the note and of postgresql.auto.conf on a primary, where an
// eviction runs beside the steps. The edit must not wait for a connection or for a replica.
func (pg *instance) exclusively(ctx context.Context, edit func() error) error {
	select {
	case pg.editing <- struct{}{}: // a step may still clean up after its time limit
	default:
		select {
		case pg.editing <- struct{}{}:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	defer func() { <-pg.editing }()
	return edit()
}

// lifecycle records why the server is down or about to exit. The steps and the probe share it.
type lifecycle struct {
	pg          *instance
	endsAtCrash atomic.Pointer[postmaster.Run] // as last seen; nil without restart_after_crash off
	handedOver  atomic.Pointer[local.Process]  // stopped by a switchover; nil after a start
	sameLimits  atomic.Bool                    // that server ran with the limits that its files set
	// restoresNothing says that those files set no restore_command.
	restoresNothing atomic.Bool
	rewinds         atomic.Bool // pg_rewind is running, and was not interrupted
	restarting      atomic.Bool // a step restarts the server, which counts as up
	spaces          tablespace.Watch
}

// processState reports whether a server that doesn't respond still runs.
func (lc *lifecycle) processState() dbstate.Process {
	switch p := lc.pg.kernel().Process(); {
	case p == dbstate.ProcessGone && pgsql.Listens(lc.pg.endpoint().Socket()): // see [errUnseen]
		return dbstate.ProcessUnknown
	case p == dbstate.ProcessRuns && (lc.crashed() || lc.lingers()):
		return dbstate.ProcessGone
	default:
		return p
	}
}

// crashed reports whether the server is about to end after a crash of one of its processes.
func (lc *lifecycle) crashed() bool {
	l := lc.endsAtCrash.Load()
	return l != nil && lc.pg.kernel().Crashed(*l)
}

// lingers reports whether the postmaster that a switchover has stopped is still freeing its memory.
func (lc *lifecycle) lingers() bool {
	first := lc.handedOver.Load()
	return first != nil && first.Runs()
}
