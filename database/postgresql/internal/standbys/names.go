// Package standbys identifies the standbys that are connected to a primary. It defines the names
// under which they connect, finds out which connection belongs to which member, and says for which
// names commits should wait. It changes nothing on a server.
package standbys

import (
	"context"
	"crypto/rand"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// A standby's application_name is one of the two prefixes, followed by its run ID. So commits wait
// for one standby, and only while it has that run ID.
//
// The server goes by the name alone, and a copy of the standby's files has the same name. Copies
// can't log in, because they lack the password file. If one gets in anyway, the primary waits for
// an alias from then on: the name with a random suffix. Only the standby's daemon asks for the
// alias.
const (
	StandbyPrefix = "solevip_partner_"
	ReplicaPrefix = "solevip_replica_"
	// Nobody is the name that commits wait for while a server that must stay synchronous has no
	// partner.
	Nobody = "solevip_nobody"
)

var ownName = regexp.MustCompile(`^(` + Nobody + `|` + StandbyPrefix + `([0-9A-Za-z]+))(_[0-9a-z]+)?$`)

// IncarnationOf returns the incarnation ID in a partner's name.
func IncarnationOf(who string) string { return ownName.ReplaceAllString(who, "$2") }

// AliasOf returns the suffix after the incarnation ID, or "".
func AliasOf(who string) string { return ownName.ReplaceAllString(who, "$3") }

// renamed returns a name with a new alias.
func renamed(who string) string { return strings.TrimSuffix(who, AliasOf(who)) + NewAlias() }

// NewAlias returns a random suffix.
func NewAlias() string { return "_" + strings.ToLower(rand.Text()[:6]) }

// WaitSetting returns the value of synchronous_standby_names with which commits wait for the first
// of these standbys that is connected.
func WaitSetting(names []string) string {
	var quoted []string
	for _, who := range names {
		quoted = append(quoted, pgsql.Ident(who))
	}
	return strings.Join(quoted, ", ")
}

// AwaitedIn returns the names in a value that solevip has set, and nil for any other value. There
// are two while a partner changes from the second name to the first.
func AwaitedIn(setting string) []string {
	names := pgsql.SplitList(setting)
	if len(names) > 2 || WaitSetting(names) != setting {
		return nil
	}
	for _, who := range names {
		if !ownName.MatchString(who) || IncarnationOf(who) != IncarnationOf(names[0]) {
			return nil
		}
	}
	return names
}

// NameUse is what the primary knows about a standby's name.
type NameUse struct {
	Awaited     string // the name under which commits wait for this incarnation, or ""
	Connections int    // how many have its current name, including its own
}

// ReadNameUse asks the primary about the standby with this incarnation ID and this current name.
func ReadNameUse(ctx context.Context, c pgsql.Querier, incarnation, who string) (d NameUse, err error) {
	r, err := c.Row(ctx, `SELECT current_setting('synchronous_standby_names') AS names,
		(SELECT count(*) FROM pg_stat_replication WHERE state IN ('catchup', 'streaming') AND application_name = `+pgsql.Quote(who)+`) AS namesakes`)
	if names := AwaitedIn(r["names"]); len(names) > 0 && IncarnationOf(names[0]) == incarnation {
		d.Awaited = names[0]
	}
	d.Connections, _ = strconv.Atoi(r["namesakes"])
	return d, err
}

// HasFlushed reports whether the one standby with this name has flushed the WAL up to a position.
// Its results are those of a round of poll.Until: a failed query returns true with the error.
func HasFlushed(ctx context.Context, c pgsql.Querier, who string, at wal.LSN) (bool, error) {
	rows, err := c.Rows(ctx, "SELECT flush_lsn AS has FROM pg_stat_replication WHERE state = 'streaming' AND application_name = "+pgsql.Quote(who))
	switch {
	case err != nil:
		return true, err
	case len(rows) != 1:
		return false, fmt.Errorf("%d standbys are connected as %s, not one", len(rows), who)
	}
	has, err := wal.ParseLSN(rows[0]["has"])
	if err != nil || has < at {
		return false, fmt.Errorf("the synchronous standby has received %s of %s", rows[0]["has"], at)
	}
	return true, nil
}
