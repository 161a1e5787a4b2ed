package postgresql

import (
	"cmp"
	"context"
	"fmt"
	"os/user"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/basebackup"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/restored"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/proc"
)

// Contents implements [database.Inspector]. People keep tables in the database postgres, so it counts.
func (s *Server) Contents(ctx context.Context) ([]database.Content, error) {
	rows, err := s.rowsIn(ctx, "postgres", "SELECT datname AS name, pg_database_size(oid) AS bytes FROM pg_database WHERE NOT datistemplate ORDER BY 1")
	var out []database.Content
	for _, r := range rows {
		bytes, _ := strconv.ParseUint(r["bytes"], 10, 64)
		out = append(out, database.Content{Name: r["name"], Bytes: bytes})
	}
	return out, err
}

// Received implements [database.Inspector].
func (s *Server) Received() uint64 { return s.exchange().Received() }

// Cautions implements [database.Inspector].
func (s *Server) Cautions(ctx context.Context, p database.Plan) ([]database.Problem, error) {
	out := append(s.programs.Missing(), s.accountCautions(ctx, p)...)
	if !p.Data {
		return out, nil
	}
	names, first, err := s.unlogged(ctx)
	if len(names) > 5 {
		names = append(names[:5], fmt.Sprintf("and %d more", len(names)-5))
	}
	if len(names) > 0 {
		out = append(out, database.Problem{
			Code:   problem.UnsafeTables,
			Text:   "under solevip, unlogged tables lose their rows at each restart and each switchover: " + strings.Join(names, ", "),
			Remedy: "to keep the rows: ALTER TABLE " + first + " SET LOGGED",
		})
	}
	return out, err
}

// unlogged names the unlogged tables with their databases, and the first one as SQL has it.
func (s *Server) unlogged(ctx context.Context) (names []string, first string, err error) {
	all, err := s.rowsIn(ctx, "postgres", "SELECT datname AS name FROM pg_database WHERE datallowconn AND datconnlimit <> -2 ORDER BY 1")
	if err != nil {
		return nil, "", err
	}
	for _, db := range all {
		tables, err := s.rowsIn(ctx, db["name"], "SELECT oid::regclass AS name FROM pg_class WHERE relpersistence = 'u' AND relkind = 'r' ORDER BY relname")
		if err != nil {
			return names, first, fmt.Errorf("unlogged tables of %s: %w", db["name"], err)
		}
		for _, t := range tables {
			if names = append(names, t["name"]+" in "+db["name"]); first == "" {
				first = t["name"]
			}
		}
	}
	return names, first, nil
}

func (s *Server) rowsIn(ctx context.Context, db, query string) ([]pgsql.Row, error) {
	c, err := s.connect(ctx, db)
	if err != nil {
		return nil, err
	}
	defer c.Drop()
	return c.Rows(ctx, query)
}

// header says how large the server's data are, and where.
func (c *session) header(ctx context.Context) (h basebackup.Header, err error) {
	all, err := c.All(ctx, `SELECT current_setting('server_version_num')::int / 10000 AS version, (SELECT sum(pg_database_size(oid)) FROM pg_database) AS bytes;
		SELECT oid, spcname, pg_tablespace_location(oid) AS dir, pg_tablespace_size(oid) AS bytes FROM pg_tablespace WHERE spcname NOT IN ('pg_default', 'pg_global')`)
	if err != nil {
		return h, err
	}
	h.Version, h.Spaces = all[0][0]["version"], spacesIn(all[1])
	h.Bytes, _ = strconv.ParseUint(all[0][0]["bytes"], 10, 64)
	return h, nil
}

func spacesIn(rows []pgsql.Row) (all []local.Space) {
	for _, r := range rows {
		bytes, _ := strconv.ParseUint(r["bytes"], 10, 64)
		all = append(all, local.Space{ID: r["oid"], Name: r["spcname"], Dir: r["dir"], Bytes: bytes})
	}
	return all
}

// spaceRecords lists the records about tablespaces that a stopped standby has yet to apply.
func (s *Server) spaceRecords(ctx context.Context) string {
	c, err := s.programs.Control(ctx)
	if err != nil || c.Primary {
		return ""
	}
	later, _, _ := s.data().LaterTimelines(c)
	var out strings.Builder
	for _, id := range append([]wal.Timeline{c.Timeline()}, later...) {
		from := max(c.Checkpoint.End-1, c.Minimum.End)
		if h, err := s.data().History(id); err == nil {
			from = max(from, h[len(h)-1].Begin)
		}
		text, _ := s.programs.Output(ctx, "pg_waldump", "--rmgr=Tablespace", "--path="+s.data().WALPath(""), fmt.Sprintf("--timeline=%d", id), "--start="+from.String())
		out.WriteString(text) // it always fails, at the end of the log
	}
	return out.String()
}

// lineage is what a backup must fit, as the writer describes it.
type lineage struct {
	basebackup.Header
	System   uint64
	Timeline wal.Timeline
	History  string
	Segment  wal.LSN // the size of a file of the log
	Oldest   string  // from the file with this number on, the writer has all; older ones may linger
	// Password lets a backup stream before it is consistent. Only members ask, and they get copies, too.
	Password string
}

// Describe implements [database.Restorer].
func (s *Server) Describe(ctx context.Context) (any, error) {
	c, err := s.connect(ctx, "postgres")
	if err != nil {
		return nil, err
	}
	defer c.Drop()
	r, err := c.Row(ctx, `SELECT id, convert_from(pg_read_binary_file('pg_wal/' || id || '.history', 0, 1 << 24, true), 'UTF8') AS history,
		(SELECT system_identifier FROM pg_control_system()) AS system, bytes_per_wal_segment AS segment,
		(SELECT max(number) FROM (SELECT number, n - lag(n) OVER (ORDER BY n) AS step
			FROM pg_ls_waldir(), right(name COLLATE "C", 16) AS number,
			LATERAL (SELECT CASE WHEN name ~ '^[0-9A-F]{24}$' THEN ('x' || left(number, 8))::bit(32)::bigint * (4294967296 / bytes_per_wal_segment)
				+ ('x' || right(number, 8))::bit(32)::bigint END AS n) AS counted
			WHERE n IS NOT NULL AND number <= right(newest, 16)) AS files WHERE step IS NULL OR step > 1) AS oldest
		FROM pg_control_init(), pg_walfile_name(pg_current_wal_lsn()) AS newest, left(newest, 8) AS id`)
	if err != nil {
		return nil, err
	}
	system, err1 := strconv.ParseInt(r["system"], 10, 64)
	segment, err2 := strconv.ParseUint(r["segment"], 10, 64)
	h, err3 := c.header(ctx)
	password, err4 := c.password(ctx)
	return lineage{h, uint64(system), wal.TimelineOf(r["id"]), r["history"], wal.LSN(segment), r["oldest"], password}, cmp.Or(err1, err2, err3, err4)
}

// admits fails unless a backup begins on the writer's way. The replay of the log proves the rest.
func (o lineage) admits(b restored.Backup) error {
	h, err := wal.ParseHistory(o.Timeline, o.History)
	begin, unlabelled := wal.ParseLSN(b.Checkpoint)
	switch {
	case b.System != o.System:
		return database.ErrOtherDatabase
	case err == nil && unlabelled == nil && !h.Reaches(wal.Timeline(b.Timeline), begin+1):
		return database.ErrNoAncestor
	}
	return err
}

// lackingTime is how long a recovery waits for one file before solevip looks for that.
const lackingTime = 3 * time.Second

// watchAge returns a sign of life for a backup's recovery. That fails the recovery when it waits for
// a file which the writer and the archive both lack: the server would wait for ever.
func (s *Server) watchAge(ctx context.Context, b database.Backup, command string, fail func(error)) func() uint64 {
	var number string
	var since time.Time
	return func() uint64 {
		var o lineage
		if now := restored.WaitsFor(s.processes()); now != number || now == "" {
			number, since = now, time.Now()
		} else if time.Since(since) > lackingTime && b.Describe(ctx, &o) == nil && number < o.Oldest {
			if name := o.fileOf(number); !s.archiveHas(ctx, command, name) && restored.WaitsFor(s.processes()) == number {
				fail(fmt.Errorf("%w: the primary no longer has the WAL file %s, and no restore_command finds it", database.ErrTooOld, name))
			}
			since = time.Now()
		}
		return s.diskWork()
	}
}

// fileOf is the name that the file with a number has in the writer's log.
func (o lineage) fileOf(number string) string {
	n, _ := strconv.ParseUint(number, 16, 64)
	h, err := wal.ParseHistory(o.Timeline, o.History)
	if err != nil {
		return o.Timeline.String() + number
	}
	return h.SegmentFile(wal.LSN(n>>32<<32)+wal.LSN(uint32(n))*o.Segment, o.Segment)
}

// archiveHas runs a restore_command without the server, which may not answer yet.
func (s *Server) archiveHas(ctx context.Context, command, name string) bool {
	const to = "pg_wal/solevip-probed"
	command = strings.NewReplacer("%%", "%", "%f", name, "%p", to, "%r", strings.Repeat("0", 24)).Replace(command)
	const script = `cd "$0" && sh -c "$1"; test -s ` + to + ` && rm ` + to
	env := proc.Env()
	if u, err := user.Lookup(s.ownerName); err == nil {
		env = append(env, "HOME="+u.HomeDir)
	}
	r, err := proc.Run(ctx, proc.Command{Path: "/bin/sh", Args: []string{"-c", script, s.o.Data, command}, Env: env, User: s.owner, Quiet: true})
	return err != nil || r.Code == 0
}
