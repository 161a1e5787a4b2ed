package arbiter

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Served is a node's own database server behind a group, as its renewals report it.
type Served struct {
	// RunID is one word, which changes when the server may have lost writes that it acknowledged as
	// a standby. It is "" while the server is down.
	RunID string
	Note  string // how it stands, for people

	// Copy is the id of its copy of the data; "" where that isn't known.
	Copy string
	// Committed is the newest heartbeat that this process has committed as the primary.
	Committed Heartbeat
	// Facts are what else the node reports, on one line without tabs. The ledger doesn't read them.
	// Gist is a word that changes when they must not wait for the next renewal. It isn't read back.
	Facts, Gist string
}

// factsOf is the first column of a group's second line. No group has such a name, so a release that
// doesn't know the line skips it.
func factsOf(group string) string { return group + " facts" }

// maxServers bounds the notes of a node about its servers, in bytes.
const maxServers = 4096

// Servers is the text of [Node.Servers] for the servers behind groups. A note is left out where the text would get too
// long.
func Servers(servers map[string]Served) string {
	var out strings.Builder
	for _, group := range slices.Sorted(maps.Keys(servers)) {
		s := servers[group]
		if !isRunID(s.RunID) {
			s.RunID = ""
		}
		note := Brief(s.Note)
		if out.Len()+len(group)+len(s.RunID)+len(note) > maxServers {
			note = ""
		}
		out.WriteString(group + "\t" + s.RunID + "\t" + note + "\n")
	}
	for _, group := range slices.Sorted(maps.Keys(servers)) {
		if s := servers[group]; s.Facts != "" {
			gist := s.Gist + s.Copy + strconv.FormatBool(s.Committed.Last)
			out.WriteString(strings.Join([]string{factsOf(group), gist, s.Copy, s.Committed.text(), s.Facts}, "\t") + "\n")
		}
	}
	return out.String()
}

// Server is the node's server behind a group, as of its last beat. Without one the node's file has no database for the group, or
// its boot said nothing yet.
func (n Node) Server(group string) (s Served, told bool) {
	for line := range strings.Lines(n.Servers) {
		name, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		switch name {
		case group:
			s.RunID, s.Note, _ = strings.Cut(rest, "\t")
			told = true
		case factsOf(group):
			if columns := strings.Split(rest, "\t"); len(columns) >= 4 {
				s.Copy, s.Committed, s.Facts = columns[1], parseHeartbeat(columns[2]), columns[3]
			}
		}
	}
	return s, told
}

// SameRunIDs reports whether two texts of [Node.Servers] have the same servers, with the same run
// IDs and the same [Served.Gist]. It ignores their notes.
func SameRunIDs(a, b string) bool {
	return a == b || runIDs(a) == runIDs(b)
}

func runIDs(servers string) string {
	var out strings.Builder
	for line := range strings.Lines(servers) {
		group, rest, _ := strings.Cut(line, "\t")
		runID, _, _ := strings.Cut(rest, "\t")
		out.WriteString(group + "\t" + runID + "\n")
	}
	return out.String()
}
