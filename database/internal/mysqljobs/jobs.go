// Package mysqljobs recognizes the backups, dumps and schema changes that run on a MariaDB or MySQL
// server. Its evidence is a live session, a lock or a fresh heartbeat. Triggers and tables alone
// don't count, because a dead tool leaves those behind.
package mysqljobs

import (
	"context"
	"fmt"
	"maps"
	"path"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/host/sleep"
)

// Client is the session of a client.
type Client struct {
	ID, Account, Database string
	Name                  string // for people
	Command, Statement    string
	Since                 time.Duration // the start of its command, or of its idleness
}

// Server is one connection to the server.
type Server struct {
	// Rows returns rows by the names of their columns, in lower case.
	Rows func(ctx context.Context, query string, args ...any) ([]map[string]string, error)
	// Clients leaves out the sessions of the server itself, of replicas and of solevip.
	Clients func(context.Context) ([]Client, error)
	// BackupLock reports whether the lock of a physical backup is held, and names its holder.
	BackupLock func(context.Context) (session string, held bool, err error)
	// Process differs for each start of the server, after which the sessions' ids begin anew.
	Process string
}

// Finder remembers the sessions that it has seen to be a tool's, because they show nothing between
// two statements. The zero value is ready.
type Finder struct {
	mu      sync.Mutex
	process string
	tools   map[string]toolSession // by the session's id
}

type toolSession struct {
	job    dbstate.Job
	seenAt time.Time // when it last showed itself as the tool's
}

// reuseTime is how long a tool's session may run other statements. A pool such as ProxySQL keeps
// the session when the tool has ended, and gives it to other clients.
const reuseTime = time.Minute

// isReused is false for a tool that is stalled, however long that lasts.
func (t toolSession) isReused(c Client) bool { return time.Since(t.seenAt)-c.Since > reuseTime }

// A tool that doesn't name itself shows only during a statement. So the sessions are listed several times.
const samples, samplePause = 20, 10 * time.Millisecond

// Find does the work of [database.Probe.Jobs].
func (f *Finder) Find(ctx context.Context, s Server) (out []dbstate.Job, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.tools == nil || f.process != s.Process {
		f.process, f.tools = s.Process, map[string]toolSession{}
	}
	programs := readPrograms(ctx, s)
	clients, err := f.sampleClients(ctx, s, programs)
	if err != nil {
		return nil, err
	}
	for _, c := range clients {
		job := f.tools[c.ID].job
		if job.Kind == "" {
			job = recognizeStatement(c)
		}
		if job.Session = c.Name; job.Kind != "" {
			out = dbstate.AddJob(out, job)
		}
	}
	for _, job := range findSchemaTools(ctx, s, clients, programs) {
		out = dbstate.AddJob(out, job)
	}
	if len(out) > 0 { // the lock would be theirs, and MariaDB's probe also fails during a schema change
		return out, nil
	}
	session, isLocked, err := s.BackupLock(ctx)
	if isLocked {
		out = append(out, dbstate.Job{Kind: dbstate.BackupJob, Session: session})
	}
	return out, err
}

// sampleClients notes the tools' sessions, and returns the last list of clients.
func (f *Finder) sampleClients(ctx context.Context, s Server, programs map[string]string) ([]Client, error) {
	for sample := 1; ; sample++ {
		clients, err := s.Clients(ctx)
		if err != nil {
			return nil, err
		}
		isLive, mayHide := map[string]bool{}, false
		for _, c := range clients {
			if job := recognizeTool(c, programs[c.ID]); job.Kind != "" {
				f.tools[c.ID] = toolSession{job, time.Now()}
			} else if programs[c.ID] == "" && c.Since <= time.Second {
				mayHide = true
			}
			isLive[c.ID] = !f.tools[c.ID].isReused(c)
		}
		maps.DeleteFunc(f.tools, func(id string, _ toolSession) bool { return !isLive[id] })
		if !mayHide || len(f.tools) > 0 || sample == samples {
			return clients, nil
		}
		if !sleep.For(ctx, samplePause) {
			return nil, context.Cause(ctx)
		}
	}
}

// readPrograms returns the names that clients gave at their login, by the session's id. The server
// keeps them only while its performance schema is on.
func readPrograms(ctx context.Context, s Server) map[string]string {
	rows, _ := s.Rows(ctx, `SELECT processlist_id AS id, attr_value AS program
		FROM performance_schema.session_connect_attrs WHERE attr_name = 'program_name'`) // the statements remain
	out := map[string]string{}
	for _, r := range rows {
		out[r["id"]] = path.Base(r["program"])
	}
	return out
}

var (
	ptOSC = dbstate.Job{Kind: dbstate.SchemaChangeJob, Tool: "pt-online-schema-change", UsesReplicas: true}
	ghOst = dbstate.Job{Kind: dbstate.SchemaChangeJob, Tool: "gh-ost", UsesReplicas: true}

	ptStatement    = regexp.MustCompile(`/\*pt-online-schema-change \d+ |^SELECT 'pt-online-schema-change keepalive'`)
	ghOstStatement = regexp.MustCompile(`^\s*\w+\s+/\* gh-ost `)
	// Percona's tools read the limits of a chunk with the same hint as a dump, and add a comment.
	dumpStatement = regexp.MustCompile(`^SELECT /\*!40001 SQL_NO_CACHE \*/|/\* mysqlsh dump\w+`)
	perconaChunk  = regexp.MustCompile(`FORCE INDEX ?\(|boundary\*/`)

	clones        = regexp.MustCompile(`(?is)^\s*(?:/\*.*?\*/\s*)*CLONE\s`)
	changesSchema = regexp.MustCompile(`(?is)^\s*(?:/\*.*?\*/\s*|(?:--|#)[^\n]*\n\s*)*` +
		`(?:SET\s+STATEMENT\s.*?\sFOR\s+)?` +
		`(?:(ALTER|OPTIMIZE)\s+(?:(?:ONLINE|IGNORE|LOCAL|NO_WRITE_TO_BINLOG)\s+)*(TABLE)|` +
		`(CREATE|DROP)\s+(?:(?:OR\s+REPLACE|UNIQUE|FULLTEXT|SPATIAL|VECTOR)\s+)*(INDEX))\b`)
)

// clipStatement keeps both ends, where the tools put their marks. Searching the megabytes of a
// bulk load would outlast the time for the list, and the server would then count as busy.
func clipStatement(statement string) string {
	const end = 1 << 10
	if len(statement) <= 2*end {
		return statement
	}
	return statement[:end] + " " + statement[len(statement)-end:]
}

// recognizeTool returns the job of a session that does nothing else until it ends, or zero.
func recognizeTool(c Client, program string) dbstate.Job {
	switch program {
	case "mysqldump", "mariadb-dump", "mysqlpump", "mydumper":
		return dbstate.Job{Kind: dbstate.DumpJob, Tool: program}
	case "mariadb-backup", "mariabackup", "xtrabackup", "mysqlbackup":
		return dbstate.Job{Kind: dbstate.BackupJob, Tool: program}
	}
	switch statement := clipStatement(c.Statement); {
	case program == ptOSC.Tool, ptStatement.MatchString(statement):
		return ptOSC
	case ghOstStatement.MatchString(statement):
		return ghOst
	case dumpStatement.MatchString(statement) && !perconaChunk.MatchString(c.Statement):
		return dbstate.Job{Kind: dbstate.DumpJob}
	}
	return dbstate.Job{}
}

// recognizeStatement returns the job that ends with a session's present statement, or zero.
func recognizeStatement(c Client) dbstate.Job {
	if strings.EqualFold(c.Command, "clone") || clones.MatchString(c.Statement) { // the first is a donor's
		return dbstate.Job{Kind: dbstate.BackupJob, Tool: "CLONE"}
	}
	if m := changesSchema.FindStringSubmatch(c.Statement); m != nil {
		tool := strings.ToUpper(fmt.Sprintf("%s %s", m[1]+m[3], m[2]+m[4]))
		return dbstate.Job{Kind: dbstate.SchemaChangeJob, Tool: tool}
	}
	return dbstate.Job{}
}
