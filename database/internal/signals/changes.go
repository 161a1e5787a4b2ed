package signals

import (
	"context"
	"maps"
	"regexp"
	"slices"
)

// A server counts a statement when it begins, and the process list shows whether it has ended.

const changeCounters = "'Com_alter_table', 'Com_create_table', 'Com_drop_table', 'Com_rename_table', " +
	"'Com_truncate', 'Com_drop_db'"

// opening matches the comments and the SET STATEMENT before a statement's verb.
const opening = `(?is)^\s*((/\*|--|#|SET\s+STATEMENT\s).*?\b\d*)?`

var (
	alterStatement  = regexp.MustCompile(opening + `ALTER\s+((ONLINE|IGNORE)\s+)*TABLE\b`)
	changeStatement = regexp.MustCompile(opening + `(ALTER|CREATE|DROP|RENAME|TRUNCATE)\b`)
	bulkStatement   = regexp.MustCompile(opening + `(LOAD\s|(INSERT|REPLACE)\s.{1000})`)
)

const (
	// loaderRests is how many milliseconds a loader may do nothing before its load counts as ended.
	loaderRests = 60_000
	// inspected is how many bytes of a statement are searched for its verb.
	inspected = 4096
)

// changes are the statements that change tables' definitions.
type changes struct {
	Alters int64 `json:"alters,omitempty"`
	Others int64 `json:"others,omitempty"` // CREATE, DROP, RENAME and TRUNCATE, where SETs aren't seen
	// Running has the sessions that are in such a statement, and when it may have begun.
	Running map[string]int64 `json:"running,omitempty"`
	// Loaders are the sessions that may belong to a load, where SETs aren't seen. LoadSince is when it
	// may have begun, and LoadedAt when it was last seen working.
	Loaders   []string `json:"loaders,omitempty"`
	LoadSince int64    `json:"load_since,omitempty"`
	LoadedAt  int64    `json:"loaded_at,omitempty"`
}

func (c changes) isLike(other changes) bool {
	return c.Alters == other.Alters && c.Others == other.Others && maps.Equal(c.Running, other.Running) &&
		slices.Equal(c.Loaders, other.Loaders)
}

// detectChanges reports the end of an ALTER TABLE. On a server that doesn't show SETs it also reports
// the statements with which a restore begins.
func (r *reading) detectChanges(ctx context.Context, seesSets bool) error {
	was, next, statement := r.was.Changes, &r.next.Changes, alterStatement
	next.Alters = r.status["Com_alter_table"]
	begun := next.Alters - was.Alters
	if !seesSets {
		statement = changeStatement
		for _, verb := range []string{"create_table", "drop_table", "rename_table", "truncate", "drop_db"} {
			next.Others += r.status["Com_"+verb]
		}
		begun += next.Others - was.Others
	}
	if begun == 0 && len(was.Running)+len(was.Loaders) == 0 {
		return nil
	}
	list, err := r.Rows(ctx, "SHOW FULL PROCESSLIST")
	if err != nil {
		return err
	}
	ended := begun
	next.Running = map[string]int64{}
	for _, session := range list {
		session["info"] = session["info"][:min(len(session["info"]), inspected)]
		if !statement.MatchString(session["info"]) {
			continue
		}
		since, isKnown := was.Running[session["id"]]
		if !isKnown {
			since, ended = r.was.At, ended-1
		}
		next.Running[session["id"]] = since
	}
	if ended > 0 {
		r.report(&r.out.Altered, r.was.At)
	}
	for id, since := range was.Running {
		if _, runs := next.Running[id]; !runs || ended > 0 { // the session may be in its next statement
			r.report(&r.out.Altered, since)
		}
	}
	if seesSets {
		return nil
	}
	return r.guessLoaders(ctx, list, begun > 0 && !r.isSilent)
}

// guessLoaders follows the administrators' sessions that used a schema when a table was changed. The
// guess ends when no table was changed or filled in bulk for a while, so a pool doesn't stay a loader.
// Its end is reported, because the rows of a restore come after its tables.
func (r *reading) guessLoaders(ctx context.Context, list []map[string]string, hasChanged bool) error {
	was, next := r.was.Changes, &r.next.Changes
	next.LoadSince, next.LoadedAt = was.LoadSince, was.LoadedAt
	if len(was.Loaders) == 0 {
		next.LoadSince = r.was.At
	}
	if hasChanged {
		next.LoadedAt = r.next.At
		if err := r.readAdmins(ctx); err != nil {
			return err
		}
	}
	for _, session := range list {
		id := session["id"]
		isNew := hasChanged && r.admins[session["user"]] && session["db"] != "" && !r.Owns(id)
		if !isNew && !slices.Contains(was.Loaders, id) {
			continue
		}
		next.Loaders = append(next.Loaders, id)
		if _, changes := next.Running[id]; changes || bulkStatement.MatchString(session["info"]) {
			next.LoadedAt = r.next.At
		}
	}
	slices.Sort(next.Loaders)
	switch {
	case len(next.Loaders) > 0 && r.next.At-next.LoadedAt < loaderRests:
		r.out.Loader = next.Loaders[0]
		return nil
	case len(was.Loaders) > 0:
		r.report(&r.out.Altered, was.LoadSince)
	}
	next.Loaders, next.LoadSince, next.LoadedAt = nil, 0, 0
	return nil
}
