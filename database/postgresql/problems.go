package postgresql

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/status"
	"github.com/solevip/solevip/internal/problem"
)

const (
	keepLog     = 1024
	leastLog    = 64 // MB of log that are kept
	surveyEvery = 5 * time.Second
)

// rule is what a setting must be.
type rule struct {
	name     string
	fine     []string
	want     string
	why      string // after "SETTING is VALUE: "
	effect   effect
	mendable bool
	restart  bool // it can't be changed while the server runs
}

// effect is what a wrong setting means for the promise.
type effect int

const (
	noted effect = iota
	warns
	breaks
	breaksWriter // a standby's value matters only when it opens
)

var rules = []rule{
	{name: "fsync", fine: []string{"on"}, want: "on", why: "a power cut loses acknowledged writes, and can ruin the data", effect: breaks},
	{name: "full_page_writes", fine: []string{"on"}, want: "on", why: "a power cut can ruin the data, and a former writer can't come back without a new copy", effect: warns},
	{name: "synchronous_commit", fine: status.SyncLevels, want: "on", why: "commits don't wait until the partner has them on its disk", effect: breaksWriter, mendable: true},
	{name: "wal_level", fine: []string{"replica", "logical"}, want: "replica", why: "nothing can be replicated", effect: breaks, restart: true},
	{name: "hot_standby", fine: []string{"on"}, want: "on", why: "a closed server doesn't answer", effect: warns, restart: true},
	{name: "restart_after_crash", fine: []string{"off"}, want: "off",
		why: "when one of its processes crashes, the server opens again by itself, and shows commits that the partner may lack"},
}

func (r rule) remedy() string {
	if r.restart {
		return fmt.Sprintf("ALTER SYSTEM SET %s = %s, and restart the server", r.name, r.want)
	}
	return fmt.Sprintf("ALTER SYSTEM SET %s = %s; SELECT pg_reload_conf()", r.name, r.want)
}

// problems are those of this server by itself. With an error some are missing.
func (s *Server) problems(ctx context.Context, c *session, f status.Facts) ([]database.Problem, error) {
	var out []database.Problem
	add := func(code problem.Code, remedy, text string, args ...any) {
		out = append(out, database.Problem{Code: code, Text: fmt.Sprintf(text, args...), Remedy: remedy})
	}
	for _, r := range rules {
		if got, known := f.Settings[r.name]; known && !slices.Contains(r.fine, got) {
			out = append(out, database.Problem{
				Code: problem.UnsafeSetting,
				Text: fmt.Sprintf("%s is %s: %s", r.name, got, r.why), Remedy: r.remedy(),
				Breaks: r.effect == breaks || r.effect == breaksWriter && !f.Standby(), Warns: r.effect != noted, Mendable: r.mendable,
			})
		}
	}
	if !f.Rewindable() {
		add(problem.UnsafeSetting, "ALTER SYSTEM SET wal_log_hints = on, and restart the server", "wal_log_hints is off, and so are checksums: a former writer can't come back without a new copy")
	}
	if mb, _ := strconv.Atoi(f.Settings["wal_keep_size"]); mb < leastLog {
		add(problem.LogKeptBriefly, fmt.Sprintf("ALTER SYSTEM SET wal_keep_size = '%dMB'; SELECT pg_reload_conf()", keepLog),
			"wal_keep_size is %d MB: a standby that is away for a moment needs a new copy", mb)
	}
	if f.Standby() {
		out = append(out, f.StandbyProblems()...)
	} else if names := f.Settings["synchronous_standby_names"]; names != "" && f.Awaited() == nil {
		out = append(out, database.Problem{
			Code:   problem.UnsafeSetting,
			Text:   "synchronous_standby_names is " + pgsql.Quote(names) + ", and solevip didn't set that",
			Remedy: "ALTER SYSTEM SET synchronous_standby_names = ''; SELECT pg_reload_conf()", Warns: true,
		})
	}
	out = slices.Concat(out, c.archiveProblems(ctx), s.barProblems())
	out = append(out, local.LowDisks(s.directories())...)
	exempt, err1 := s.exemptProblems(ctx, c, f)
	mistakes, err2 := c.fileProblems(ctx, f)
	return slices.Concat(out, exempt, mistakes, s.programs.Missing(), s.surveyed(ctx, c, f), s.logicalProblems(ctx, c, f)), cmp.Or(err1, err2)
}

// directories are those in which the server writes. The log's may be a link to another disk.
func (s *Server) directories() []string {
	return append([]string{s.o.Data, s.data().Path("pg_wal")}, s.exchange().SpaceDirs()...)
}

// TestDisks implements [database.DiskTester].
func (s *Server) TestDisks(ctx context.Context) error { return local.TestDisks(ctx, s.directories()) }

// KillCommand implements [database.Killable].
func (s *Server) KillCommand() string { return s.postmaster().KillCommand() }

// survey is what changes seldom.
type survey struct {
	at    time.Time
	found []database.Problem
}

func (s *Server) surveyed(ctx context.Context, c *session, f status.Facts) []database.Problem {
	s.mu.Lock()
	old := s.survey
	s.mu.Unlock()
	if !old.at.IsZero() && time.Since(old.at) < surveyEvery {
		return old.found
	}
	found, err := c.survey(ctx, f)
	if err != nil {
		return old.found
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.survey = survey{time.Now(), found}
	return found
}

// survey finds slots that can fill the disk.
func (c *session) survey(ctx context.Context, f status.Facts) ([]database.Problem, error) {
	slots, err := c.Rows(ctx, "SELECT slot_name AS name FROM pg_replication_slots WHERE NOT temporary ORDER BY 1")
	if err != nil {
		return nil, err
	}
	var out []database.Problem
	if len(slots) > 0 && f.Settings["max_slot_wal_keep_size"] == "-1" {
		var names []string
		for _, r := range slots {
			names = append(names, r["name"])
		}
		out = append(out, database.Problem{
			Code:   problem.SlotKeepsLog,
			Text:   "replication slots have no limit, so a standby that is away fills the disk: " + strings.Join(names, ", "),
			Remedy: "ALTER SYSTEM SET max_slot_wal_keep_size = '10GB'; SELECT pg_reload_conf()",
		})
	}
	return out, nil
}
