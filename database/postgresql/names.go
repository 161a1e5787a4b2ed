package postgresql

import (
	"crypto/rand"
	"regexp"
	"strings"

	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

// A standby connects under one of the first two names, followed by its life. Commits wait for one
// partner in one life.
//
// The name is all that the server goes by, and a copy of the partner's files has it, too. Copies
// can't log in: see password.go. Where a copy gets in all the same, the writer waits for an alias
// from then on, which is the name with a random ending. Only the partner's daemon asks for that.
const (
	partnerName = "solevip_partner_"
	replicaName = "solevip_replica_"
	// nobody is whom commits wait for until there is a partner, on a server that must not go on alone.
	nobody = "solevip_nobody"
)

var ownName = regexp.MustCompile(`^(` + nobody + `|` + partnerName + `([0-9A-Za-z]+))(_[0-9a-z]+)?$`)

// lifeOf is the life in a partner's name, and aliasOf the ending after it.
func lifeOf(who string) string  { return ownName.ReplaceAllString(who, "$2") }
func aliasOf(who string) string { return ownName.ReplaceAllString(who, "$3") }

// renamed is a name with a new alias.
func renamed(who string) string { return strings.TrimSuffix(who, aliasOf(who)) + newAlias() }

func newAlias() string { return "_" + strings.ToLower(rand.Text()[:6]) }

// waitSetting is the value of synchronous_standby_names by which commits wait for the first of these
// standbys that is connected.
func waitSetting(names []string) string {
	var quoted []string
	for _, who := range names {
		quoted = append(quoted, pgsql.Ident(who))
	}
	return strings.Join(quoted, ", ")
}

// awaitedIn are the names in a value that solevip has set; nil for any other. There are two while
// a partner moves from the second to the first.
func awaitedIn(setting string) []string {
	names := pgsql.SplitList(setting)
	if len(names) > 2 || waitSetting(names) != setting {
		return nil
	}
	for _, who := range names {
		if !ownName.MatchString(who) || lifeOf(who) != lifeOf(names[0]) {
			return nil
		}
	}
	return names
}

// awaited are the names for which this server's commits wait, if solevip has set them.
func (f facts) awaited() []string {
	names := awaitedIn(f.set["synchronous_standby_names"])
	if len(names) == 0 || f.note.With != "" && f.note.With != lifeOf(names[0]) {
		return nil
	}
	return names
}
