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
)

const (
	leastFree   = 0.1 // part of the disk
	keepLog     = 1024
	leastLog    = 64 // MB of log that are kept
	surveyEvery = 5 * time.Second
)

// rule is what a setting must be.
type rule struct {
	name    string
	fine    []string
	want    string
	why     string // after "SETTING is VALUE: "
	breaks  bool
	restart bool // it can't be changed while the server runs
}

var rules = []rule{
	{name: "fsync", fine: []string{"on"}, want: "on", why: "a power cut loses acknowledged writes, and can ruin the data", breaks: true},
	{name: "full_page_writes", fine: []string{"on"}, want: "on", why: "a power cut can ruin the data, and a former writer can't come back without a new copy", breaks: true},
	{name: "synchronous_commit", fine: []string{"on", "remote_apply"}, want: "on", why: "commits don't wait until the partner has them on its disk", breaks: true},
	{name: "wal_level", fine: []string{"replica", "logical"}, want: "replica", why: "nothing can be replicated", breaks: true, restart: true},
	{name: "hot_standby", fine: []string{"on"}, want: "on", why: "a closed server doesn't answer", breaks: true, restart: true},
	{name: "restart_after_crash", fine: []string{"off"}, want: "off",
		why: "when one of its processes crashes, the server opens again by itself, and shows commits that the partner may lack"},
}

func (r rule) remedy() string {
	if r.restart {
		return fmt.Sprintf("ALTER SYSTEM SET %s = %s, and restart the server", r.name, r.want)
	}
	return fmt.Sprintf("ALTER SYSTEM SET %s = %s; SELECT pg_reload_conf()", r.name, r.want)
}

func (s *Server) problems(ctx context.Context, c *session, f facts) []database.Problem {
	var out []database.Problem
	add := func(breaks bool, remedy, text string, args ...any) {
		out = append(out, database.Problem{Text: fmt.Sprintf(text, args...), Remedy: remedy, Breaks: breaks})
	}
	for _, r := range rules {
		if got, known := f.set[r.name]; known && !slices.Contains(r.fine, got) {
			add(r.breaks, r.remedy(), "%s is %s: %s", r.name, got, r.why)
		}
	}
	if !f.rewindable() {
		add(false, "ALTER SYSTEM SET wal_log_hints = on, and restart the server", "wal_log_hints is off, and so are checksums: a former writer can't come back without a new copy")
	}
	if mb, _ := strconv.Atoi(f.set["wal_keep_size"]); mb < leastLog {
		add(false, fmt.Sprintf("ALTER SYSTEM SET wal_keep_size = '%dMB'; SELECT pg_reload_conf()", keepLog),
			"wal_keep_size is %d MB: a standby that is away for a moment needs a new copy", mb)
	}
	if len(f.answering()) > 1 {
		add(true, "", "%d standbys are connected as the partner", len(f.answering()))
	}
	if f.row["paused"] == "t" {
		add(false, "SELECT pg_wal_replay_resume()", "the standby receives, and doesn't apply what it receives")
	}
	if room, part, err := local.Free(s.o.Data); err == nil && part < leastFree {
		add(false, "", "the disk of %s is nearly full: %d MB left", s.o.Data, room>>20)
	}
	out = append(out, s.missingPrograms()...)
	return append(out, s.surveyed(ctx, c, f)...)
}

// rewindable reports whether pg_rewind can find the pages that changed.
func (f facts) rewindable() bool {
	return f.set["wal_log_hints"] == "on" || f.set["data_checksums"] == "on"
}

// survey is what changes seldom.
type survey struct {
	at    time.Time
	found []database.Problem
}

func (s *Server) surveyed(ctx context.Context, c *session, f facts) []database.Problem {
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

// survey finds who doesn't wait for the partner, whatever the server's setting says, and slots that
// can fill the disk.
func (c *session) survey(ctx context.Context, f facts) ([]database.Problem, error) {
	all, err := c.all(ctx, `SELECT concat_ws(' in ', 'role ' || quote_ident(rolname), 'database ' || quote_ident(datname)) AS who,
		'ALTER ' || CASE WHEN setrole = 0 AND setdatabase = 0 THEN 'ROLE ALL' WHEN rolname IS NULL THEN 'DATABASE ' || quote_ident(datname) ELSE 'ROLE ' || quote_ident(rolname) || coalesce(' IN DATABASE ' || quote_ident(datname), '') END
			|| ' RESET synchronous_commit' AS remedy
		FROM pg_db_role_setting LEFT JOIN pg_roles AS r ON r.oid = setrole LEFT JOIN pg_database AS d ON d.oid = setdatabase
		WHERE EXISTS (SELECT FROM unnest(setconfig) AS one WHERE one ~* '^synchronous_commit=(off|local|remote_write|false|no|0)$') ORDER BY 1;
		SELECT slot_name AS name FROM pg_replication_slots WHERE NOT temporary ORDER BY 1`)
	if err != nil {
		return nil, err
	}
	var out []database.Problem
	for _, r := range all[0] {
		out = append(out, database.Problem{Text: "commits of " + cmp.Or(r["who"], "all roles") + " don't wait for the partner: synchronous_commit", Remedy: r["remedy"], Breaks: true})
	}
	if len(all[1]) > 0 && f.set["max_slot_wal_keep_size"] == "-1" {
		var names []string
		for _, r := range all[1] {
			names = append(names, r["name"])
		}
		out = append(out, database.Problem{
			Text:   "replication slots have no limit, so a standby that is away fills the disk: " + strings.Join(names, ", "),
			Remedy: "ALTER SYSTEM SET max_slot_wal_keep_size = '10GB'; SELECT pg_reload_conf()",
		})
	}
	return out, nil
}
