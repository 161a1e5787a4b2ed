package dbloss

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/dbstatus"
	"github.com/solevip/solevip/cmd/solevip/internal/dbinit"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// Servers describes the two servers of a rebuild. A nil value is unknown.
type Servers struct {
	api.RebuildCheck
	Bytes            *uint64            `json:"bytes"` // in the data directory
	FreeBytes        *uint64            `json:"free_bytes"`
	Databases        []database.Content `json:"databases"`
	PrimaryDatabases []database.Content `json:"primary_databases"`
	PrimaryErr       error              `json:"-"` // of the request for PrimaryDatabases
	NeverAlone       bool               `json:"-"` // alone_after is never
}

// Rebuild is the plan of db rebuild.
type Rebuild struct {
	Group   string `json:"group"`
	Node    string `json:"node"`
	Primary string `json:"primary"`
	Servers
	Errant   string   `json:"errant_transactions"`
	OldData  string   `json:"old_data"`
	Failover string   `json:"failover"`
	Warnings []string `json:"warnings,omitempty"`
}

// PlanRebuild describes a rebuild of the local server, or refuses one that can't succeed.
func PlanRebuild(c Cluster, s Servers) (Rebuild, error) {
	if err := c.checkRebuild(s); err != nil {
		return Rebuild{}, err
	}
	p := Rebuild{
		Group: c.Group, Node: c.Self, Primary: c.Database.Primary, Servers: s,
		Errant: c.errant(), OldData: c.oldData(s), Failover: c.failover(s),
	}
	warn := func(format string, args ...any) { p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...)) }
	if i := slices.IndexFunc(c.Database.Server.Problems, func(p api.DatabaseProblem) bool { return p.Code == problem.OnlyCopy }); i >= 0 {
		warn("%s; %s", c.Database.Server.Problems[i].Text, c.Database.Server.Problems[i].Remedy)
	}
	if s.PrimaryErr != nil {
		warn("the primary %s could not be checked: %v", p.Primary, s.PrimaryErr)
	}
	if f := c.facts(p.Primary); f.Gap {
		warn("the rebuild is refused while %s leaves writes out of its log: %s", p.Primary, f.Breaks)
	}
	var needed uint64
	for _, db := range s.PrimaryDatabases {
		needed += db.Bytes
	}
	if s.FreeBytes != nil && *s.FreeBytes < needed+needed/10 {
		warn("the disk may be too small: the new data needs about %s in addition to the old data", printable.Size(needed+needed/10))
	}
	for _, db := range s.Databases {
		if s.PrimaryDatabases != nil && !slices.ContainsFunc(s.PrimaryDatabases, func(o database.Content) bool { return o.Name == db.Name }) {
			warn("database %s does NOT exist on %s, and is removed from %s", db.Name, p.Primary, p.Node)
		}
	}
	return p, nil
}

func (c Cluster) checkRebuild(s Servers) error {
	d := c.Database
	switch primary := c.member(d.Primary); {
	case d.Server == nil:
		return c.refusal("%s has no database for group %s", c.Self, c.Group)
	case d.Primary == "":
		return c.refusal("no primary has been chosen yet for %s", c.Group)
	case d.Primary == c.Self:
		return c.refusal("%s is the primary, so it cannot be rebuilt", c.Self)
	case s.PrimaryErr != nil && primary.State == api.DatabaseLoginRefused:
		return c.refusal("%s can't be rebuilt now: %v", c.Self, proof.LockedOut(d.Primary))
	case s.PrimaryErr != nil && !primary.Up:
		return c.refusal("%s can't be rebuilt while the primary %s is not responding: %v", c.Self, d.Primary, s.PrimaryErr)
	}
	return nil
}

func (c Cluster) errant() string {
	switch d := c.Database; {
	case dbstatus.Errant(d.Server) != "":
		return "DISCARDED: " + dbstatus.Errant(d.Server)
	case c.member(c.Self).State == api.DatabaseLoginRefused:
		return "unknown, because " + proof.LockedOut(c.Self).What + "; any are discarded"
	case !d.Server.Up:
		return "unknown, because the database server on " + c.Self + " is not responding; any are discarded"
	case d.Server.LagMS < 0 || c.member(c.Self).State == api.DatabaseNotReplaying: // as after a write on a MariaDB replica
		return "unknown, because " + c.Self + " is not replicating from " + d.Primary + "; any are discarded"
	}
	return "none detected"
}

func (c Cluster) oldData(s Servers) string {
	text := "kept as " + local.KeptPath(cmp.Or(s.DataDirectory, "<data directory>"), "<time>") + " (inside the data directory, if that is a mount point) until you delete it"
	if len(s.Databases) == 0 {
		text += "; the data of an empty server is not kept"
	}
	return text
}

func (c Cluster) failover(s Servers) string {
	switch d := c.Database; {
	case d.Standby == "":
		return "not possible until " + d.Primary + " has a synchronous standby again"
	case d.Standby != c.Self:
		return "not affected: the synchronous standby is " + d.Standby
	case d.Spare != "":
		return d.Spare + " replaces " + c.Self + " as the synchronous standby, and can then take over"
	}
	text := c.Self + " is the synchronous standby: don't count on a failover until a standby is in sync again"
	if s.NeverAlone {
		return text + "; commits on " + c.Database.Primary + " wait while there is none (alone_after: never)"
	}
	return text
}

func (p Rebuild) String() string {
	source := "a base backup of the primary " + p.Primary
	if p.Command != "" {
		source = "the backup that " + p.Command + " restores, and then replication from the primary " + p.Primary
	}
	size := func(bytes *uint64) string {
		if bytes == nil {
			return "unknown"
		}
		return printable.Size(*bytes)
	}
	return layout(fmt.Sprintf("%s: the rebuild replaces all data on %s", p.Group, p.Node), [][2]string{
		{"data directory", fmt.Sprintf("%s (size %s, free space %s)", cmp.Or(p.DataDirectory, "unknown"), size(p.Bytes), size(p.FreeBytes))},
		{"databases now", dbinit.ListContents(p.Databases)},
		{"source", source},
		{"databases after", dbinit.ListContents(p.PrimaryDatabases)},
		{"errant transactions", p.Errant},
		{"old data", p.OldData},
		{"failover meanwhile", p.Failover},
	}, p.Warnings)
}
