// Package dbstatus words the status of a group's database: a summary, the table of its members, and
// its problems. The commands and the status page share it. It reads only an [api.Status], and makes
// no forecast of its own.
package dbstatus

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

const unknown = "unknown"

// Table returns the column heads, and a row for each member. It is empty until the ledger was read.
func Table(g api.Group) [][]string {
	d := g.Database
	if d.Unread || len(d.Nodes) == 0 {
		return nil
	}
	heads, position := positionColumns(d.Nodes)
	rows := [][]string{slices.Concat([]string{"NODE", "ADDRESS", "ROLE", "STATE", "LAG"}, heads, []string{"CAN TAKE OVER"})}
	for _, n := range d.Nodes {
		rows = append(rows, slices.Concat([]string{n.Node, host(n), role(g, n), state(n), lag(d, n)}, position(n), []string{takeOver(g, n)}))
	}
	return rows
}

// uuidTail matches all but the first group of a server's UUID.
var uuidTail = regexp.MustCompile(`(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

func positionColumns(all []api.DatabaseNode) (heads []string, cells func(api.DatabaseNode) []string) {
	if slices.ContainsFunc(all, func(n api.DatabaseNode) bool { return n.LSN != "" }) {
		return []string{"TL", "LSN"}, func(n api.DatabaseNode) []string {
			if n.Timeline == 0 {
				return []string{"?", cmp.Or(n.LSN, unknown)}
			}
			return []string{fmt.Sprint(n.Timeline), n.LSN}
		}
	}
	head := "POSITION"
	if slices.ContainsFunc(all, func(n api.DatabaseNode) bool { return n.GTID != "" }) {
		head = "GTID"
	}
	return []string{head}, func(n api.DatabaseNode) []string {
		return []string{cmp.Or(uuidTail.ReplaceAllString(n.GTID, "…"), unknown)}
	}
}

// host leaves out the port, which all members share.
func host(n api.DatabaseNode) string {
	if at, err := netip.ParseAddrPort(n.Address); err == nil {
		return at.Addr().String()
	}
	return unknown
}

func role(g api.Group, n api.DatabaseNode) string {
	d := g.Database
	serves := n.Up && d.NoWrites.IsZero() || n.State == api.DatabaseRunning || n.State == api.DatabaseLoginRefused || g.Failsafe && n.Unknown
	switch role := d.RoleOf(n); {
	case n.Detached:
		return "detached"
	case role == "":
		return "no primary chosen"
	case role == api.RolePrimary && takingOver(g):
		return "next primary"
	case role == api.RolePrimary && !(serves && (g.Held || g.UpInPart())):
		return "last primary"
	default:
		return strings.ReplaceAll(string(role), "-", " ")
	}
}

func state(n api.DatabaseNode) string {
	if n.State == api.DatabaseReadOnly {
		return string(n.State)
	}
	return strings.ReplaceAll(string(n.State), "-", " ")
}

func lag(d *api.Database, n api.DatabaseNode) string {
	switch {
	case d.Primary == "" || n.Node == d.Primary:
		return "-"
	case n.LagMS == nil && n.LagBytes == nil:
		return unknown
	}
	seconds, bytes := "? s", "? kB"
	if n.LagMS != nil {
		seconds = fmt.Sprintf("%d s", *n.LagMS/1000)
	}
	if n.LagBytes != nil {
		bytes = printable.Size(*n.LagBytes)
	}
	return seconds + ", " + bytes
}

func takeOver(g api.Group, n api.DatabaseNode) string {
	var c api.Candidate
	if i := slices.IndexFunc(g.Candidates, func(c api.Candidate) bool { return c.Node == n.Node }); i >= 0 {
		c = g.Candidates[i]
	}
	switch {
	case n.Node == g.Database.Primary:
		return "-"
	case c.CanTakeOver && n.State == api.DatabaseNotReplaying:
		return "yes (replays first)"
	case c.CanTakeOver && n.State == api.DatabaseRebuilding: // its server runs while a backup is fetched
		return "yes (still streaming)"
	case c.CanTakeOver:
		return "yes"
	case n.Node == g.Holder:
		return "taking over"
	case n.Async && n.Node != g.Database.Standby:
		return "no (async by configuration)"
	case g.Verdict.State == api.StateUnknown:
		if code := g.Verdict.Cause.Code; code == problem.NoQuorum {
			return unknown + briefly(code)
		}
		return unknown + " (primary's state unknown)"
	case c.Obstacle.Code == problem.NodeOutOfService || n.State == api.DatabaseStreaming: // nothing else in its row explains the answer
		return "no" + briefly(c.Obstacle.Code)
	}
	return "no"
}

// obstacles are the reasons that fit into the table.
var obstacles = map[problem.Code]string{
	problem.MayLackWrites:     "async",
	problem.NoStandby:         "not synchronous",
	problem.DataDiffer:        "data differ",
	problem.Behind:            "lag",
	problem.NodeOutOfService:  "out of service",
	problem.Maintenance:       "maintenance",
	problem.FencePathBroken:   "can't fence",
	problem.NoQuorum:          "no quorum",
	problem.HeldWithoutLedger: "no quorum",
	problem.NoSpareVote:       "too few voters",
	problem.DatabaseSettling:  "sync not verified yet",
	problem.NotHeardYet:       "sync not verified yet",
}

func briefly(code problem.Code) string {
	return " (" + cmp.Or(obstacles[code], "see the problems") + ")"
}
