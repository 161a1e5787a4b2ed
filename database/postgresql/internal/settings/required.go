// Package settings knows which values PostgreSQL's parameters must have for a safe failover, which
// parameters the members should share, and which of those can be adopted from the primary. It
// reports problems and returns statements, and changes no setting itself.
package settings

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/internal/problem"
)

const (
	KeepWAL  = 1024 // the wal_keep_size that db init sets, in MB
	LeastWAL = 64   // the lowest wal_keep_size that is accepted, in MB
)

// rule says which values a setting may have.
type rule struct {
	name    string
	fine    []string
	want    string
	why     string // after "SETTING is VALUE: "
	effect  effect
	fixable bool
	restart bool // it can't be changed while the server runs
}

// effect is what a wrong value means for a failover.
type effect int

const (
	noted effect = iota
	warns
	breaks
	breaksPrimary // a standby's value matters only after its promotion
)

var rules = []rule{
	{name: "fsync", fine: []string{"on"}, want: "on", why: "a power cut loses acknowledged writes, and can corrupt the data", effect: breaks},
	{name: "full_page_writes", fine: []string{"on"}, want: "on", why: "a power cut can corrupt the data, and a previous primary can't rejoin without a rebuild", effect: warns},
	{name: "synchronous_commit", fine: replstate.SyncLevels, want: "on", why: "commits don't wait until the synchronous standby has them on its disk", effect: breaksPrimary, fixable: true},
	{name: "wal_level", fine: []string{"replica", "logical"}, want: "replica", why: "nothing can be replicated", effect: breaks, restart: true},
	{name: "hot_standby", fine: []string{"on"}, want: "on", why: "a standby accepts no connections", effect: warns, restart: true},
	{name: "restart_after_crash", fine: []string{"off"}, want: "off",
		why: "after a backend crash the server becomes writable again by itself, and shows commits that may be missing on the standby"},
}

func (r rule) remedy() string {
	if r.restart {
		return fmt.Sprintf("ALTER SYSTEM SET %s = %s, and restart the server", r.name, r.want)
	}
	return fmt.Sprintf("ALTER SYSTEM SET %s = %s; SELECT pg_reload_conf()", r.name, r.want)
}

// Problems reports the settings that endanger a failover, or the return of a former primary.
func Problems(f replstate.Facts) []dbstate.Problem {
	var out []dbstate.Problem
	add := func(code problem.Code, remedy, text string, args ...any) {
		out = append(out, dbstate.Problem{Code: code, Text: fmt.Sprintf(text, args...), Remedy: remedy})
	}
	for _, r := range rules {
		if got, known := f.Settings[r.name]; known && !slices.Contains(r.fine, got) {
			out = append(out, dbstate.Problem{
				Code: problem.UnsafeSetting,
				Text: fmt.Sprintf("%s is %s: %s", r.name, got, r.why), Remedy: r.remedy(),
				Breaks: r.effect == breaks || r.effect == breaksPrimary && !f.Standby(), Warns: r.effect != noted, Fixable: r.fixable,
			})
		}
	}
	if !f.Rewindable() {
		add(problem.UnsafeSetting, "ALTER SYSTEM SET wal_log_hints = on, and restart the server", "wal_log_hints is off, and so are checksums: a previous primary can't rejoin without a rebuild")
	}
	if mb, _ := strconv.Atoi(f.Settings["wal_keep_size"]); mb < LeastWAL {
		add(problem.LogKeptBriefly, fmt.Sprintf("ALTER SYSTEM SET wal_keep_size = '%dMB'; SELECT pg_reload_conf()", KeepWAL),
			"wal_keep_size is %d MB: a standby that is away for a moment needs a rebuild", mb)
	}
	return out
}

// Required returns the statements with which db init prepares a server, and the names of the
// changed settings that need a restart. It calls slotLimit, for a size in MB, if slots have no
// limit yet. See [database.Plan] for widen.
func Required(f replstate.Facts, widen bool, slotLimit func() uint64) (change, restart []string) {
	want := func(name, value string, again bool) {
		change = append(change, "ALTER SYSTEM SET "+name+" = "+pgsql.Quote(value))
		if again {
			restart = append(restart, name)
		}
	}
	for _, r := range rules {
		if got := f.Settings[r.name]; !slices.Contains(r.fine, got) {
			want(r.name, r.want, r.restart)
		}
	}
	if !f.Rewindable() {
		want("wal_log_hints", "on", true)
	}
	if now := f.Settings["listen_addresses"]; widen || loopback(now) {
		want("listen_addresses", "*", now != "*")
	}
	if n, _ := strconv.Atoi(f.Settings["max_wal_senders"]); n < 5 {
		want("max_wal_senders", "10", true)
	}
	if mb, _ := strconv.Atoi(f.Settings["wal_keep_size"]); mb < LeastWAL {
		want("wal_keep_size", fmt.Sprintf("%dMB", KeepWAL), false)
	}
	if f.Settings["max_slot_wal_keep_size"] == "-1" {
		want("max_slot_wal_keep_size", fmt.Sprintf("%dMB", slotLimit()), false)
	}
	if ms, _ := strconv.Atoi(f.Settings["wal_receiver_timeout"]); ms == 0 || ms > 10000 {
		want("wal_receiver_timeout", "10s", false)
	}
	if ms, _ := strconv.Atoi(f.Settings["wal_retrieve_retry_interval"]); ms > 1000 {
		want("wal_retrieve_retry_interval", "500ms", false)
	}
	return change, restart
}

// loopback reports whether listen_addresses lets no other node connect.
func loopback(addresses string) bool {
	for one := range strings.SplitSeq(addresses, ",") {
		one = strings.TrimSpace(one)
		if at, err := netip.ParseAddr(one); one != "" && one != "localhost" && (err != nil || !at.IsLoopback()) {
			return false
		}
	}
	return true
}

// mistakesQuery lists what the server rejects in its files. After a syntax error or an unknown
// name, nothing is applied. A bad value has the same error as a good one that waits for a restart,
// so the first statement makes this session flag the latter.
const mistakesQuery = `SELECT count(*) FROM pg_file_settings;
SELECT coalesce(sourcefile, current_setting('config_file')) || coalesce(', line ' || nullif(sourceline, 0), '') AS place, error,
	NOT EXISTS (SELECT FROM pg_file_settings WHERE applied) AS blocks
	FROM pg_file_settings AS f WHERE error IS NOT NULL AND (NOT EXISTS (SELECT FROM pg_file_settings WHERE applied)
		OR lower(f.name) IN (SELECT lower(name) FROM pg_settings WHERE NOT pending_restart)) ORDER BY seqno`

// CheckFiles fails if the server wouldn't start again after a stop. Most such mistakes also make it
// ignore every reload.
func CheckFiles(ctx context.Context, c pgsql.Querier) error {
	all, err := c.All(ctx, mistakesQuery)
	if err != nil || len(all[1]) == 0 {
		return err
	}
	first := all[1][0]
	return fmt.Errorf("%s: %s; correct that first, PostgreSQL would not start with it", first["place"], first["error"])
}

// FileProblems reports the first mistake in the files. A standby that ignores reloads can't stop
// receiving, so it can't take over. A primary with a mistake keeps its partner, which still can.
func FileProblems(ctx context.Context, c pgsql.Querier, f replstate.Facts) ([]dbstate.Problem, error) {
	if r, err := c.Row(ctx, "SELECT error FROM pg_file_settings WHERE error IS NOT NULL"); err != nil || r == nil {
		return nil, err // the usual case reads the files only once
	}
	all, err := c.All(ctx, mistakesQuery)
	if err != nil || len(all[1]) == 0 {
		return nil, err
	}
	first := all[1][0]
	p := dbstate.Problem{Code: problem.BadServerFile, Text: first["place"] + ": " + first["error"] + "; the server would not start again", Remedy: "correct that line", Warns: true}
	switch {
	case first["blocks"] != "t":
	case f.Standby():
		p.Text, p.Breaks = p.Text+", and can't change its primary or be promoted", true
	default:
		p.Text += ", and can't drop or change its synchronous standby"
	}
	return []dbstate.Problem{p}, nil
}
