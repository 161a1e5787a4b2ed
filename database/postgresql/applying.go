package postgresql

import (
	"context"
	"fmt"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/problem"
)

// targets are the settings at which a standby ends its recovery.
var targets = []string{"recovery_target", "recovery_target_lsn", "recovery_target_name", "recovery_target_time", "recovery_target_xid"}

// target is the one that is set, or "".
func (f facts) target() string {
	for _, name := range targets {
		if f.set[name] != "" {
			return name
		}
	}
	return ""
}

// obstacle says why a standby doesn't apply what it receives. A take-over removes each of these, so
// none breaks the promise.
func (f facts) obstacle() (p database.Problem, is bool) {
	const text = "the standby receives, and doesn't apply what it receives: "
	switch delay := f.set["recovery_min_apply_delay"]; {
	case f.row["paused"] == "t" && f.target() != "":
		return database.Problem{Code: problem.NotApplying, Text: text + "it has reached its " + f.target()}, true
	case f.row["paused"] == "t":
		return database.Problem{Code: problem.NotApplying, Text: text + "it was paused, or a limit such as max_connections is lower than the writer's", Remedy: "SELECT pg_wal_replay_resume()"}, true
	case len(delay) > len("999") && f.acknowledges(): // a second or more; other standbys may be behind on purpose
		return database.Problem{
			Code: problem.Behind,
			Text: text + "recovery_min_apply_delay is " + delay + " ms", Remedy: "ALTER SYSTEM SET recovery_min_apply_delay = 0; SELECT pg_reload_conf()", Warns: true,
		}, true
	case f.activity["blocked"] == "t" && f.set["max_standby_streaming_delay"] == "-1":
		return database.Problem{
			Code:   problem.NotApplying,
			Text:   text + "a query is in its way, and max_standby_streaming_delay is -1",
			Remedy: "end the query, or ALTER SYSTEM SET max_standby_streaming_delay = '30s'; SELECT pg_reload_conf()", Warns: true,
		}, true
	}
	return p, false
}

// acknowledges reports whether a standby connects as a partner.
func (f facts) acknowledges() bool {
	return strings.HasPrefix(f.source["application_name"], partnerName)
}

func (f facts) standbyProblems() (out []database.Problem) {
	if p, is := f.obstacle(); is {
		out = append(out, p)
	}
	if name := f.target(); name != "" {
		out = append(out, database.Problem{
			Code:   problem.NotApplying,
			Text:   name + " is set: the standby applies nothing beyond that",
			Remedy: "remove " + name + " from its settings, and restart the server", Breaks: true,
		})
	}
	return out
}

// resume ends a pause. At a recovery target that would open the server, without the rest of its log.
// A standby that paused for a limit ends instead, and its next start has the higher value.
func (c *session) resume(ctx context.Context, f facts) error {
	if name := f.target(); name != "" {
		return fmt.Errorf("the standby is paused, and %s is set; remove that setting, and restart the server", name)
	}
	return c.do(ctx, "SELECT pg_wal_replay_resume()")
}
