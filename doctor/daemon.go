package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
)

// Daemon judges what the node's daemon knows of the cluster. The command is of a version, too, and has told some warnings already.
func Daemon(s api.Status, command string, told []string) []Finding {
	const about = "daemon"
	out := []Finding{{OK, about, "runs as " + s.Node, ""}}
	switch {
	case s.OtherLedger:
		out[0] = Finding{Problem, about, "takes no group and fences nobody: its file names another ledger than its own", "see the warning below"}
	case s.Protected() && !s.Quorum:
		out[0] = Finding{Problem, about, "has no quorum: nothing is claimed, and a holder stops at its deadline", "a majority of the ledger's nodes must run and reach each other: see the lines about the peers"}
	case s.Protected() && s.Leader == "": // etcd may keep that from its user
		out[0].What += "; quorum"
	case s.Protected():
		out[0].What += fmt.Sprintf("; quorum, ledger led by %s", s.Leader)
		if !slices.ContainsFunc(s.Warnings, func(w string) bool { return strings.Contains(w, api.OtherFile) }) {
			out = append(out, Finding{OK, "file", "no node is known to have been started with another one", ""})
		}
	}
	if s.Version != command {
		out = append(out, Finding{Warning, about, fmt.Sprintf("is version %s, and this command %s", s.Version, command), "solevip reload, on one node after the other"})
	}
	if u := s.Upgrade; u != nil && len(u.WaitsFor) > 0 {
		out = append(out, Finding{
			Warning, "ledger", fmt.Sprintf("is of version %d, and this release knows version %d: that waits for %s", u.Version, u.To, strings.Join(u.WaitsFor, ", ")),
			"start every node of the file with this release, or take it out of the file",
		})
	}
	out = append(append(out, groups(s.Groups)...), contested(s.Groups)...)
	out = append(out, service(s)...)
	out = append(out, databases(s.Groups)...)
	told = append(s.Dangers(), told...)
	for _, g := range s.Groups {
		for _, why := range g.NetworkProblems() {
			told = append(told, fmt.Sprintf("group %s: %s", g.Name, why))
		}
	}
	for _, w := range s.Warnings {
		if !slices.Contains(told, w) {
			what, remedy, _ := strings.Cut(w, "; ")
			out = append(out, Finding{Warning, about, what, remedy})
		}
	}
	return out
}

// groups finds those that can't be taken over, by reason: one broken device may concern hundreds.
func groups(all []api.Group) []Finding {
	by := map[string][]string{}
	for _, g := range all {
		for _, why := range g.Unprotected {
			by[why] = append(by[why], g.Name)
		}
		if g.Blocked != "" {
			by[g.Blocked] = append(by[g.Blocked], g.Name)
		}
	}
	var out []Finding
	for _, why := range slices.Sorted(maps.Keys(by)) {
		reason, remedy, _ := strings.Cut(why, "; ")
		out = append(out, Finding{Problem, aboutGroups(by[why]), "can't be taken over: " + reason, remedy})
	}
	return out
}

// service finds the groups that serve no clients, or could not do so here. Groups with the same
// trouble share a finding.
func service(s api.Status) []Finding {
	var out []Finding
	names := map[Finding][]string{}
	for _, g := range s.Groups {
		for _, f := range troubles(g, s.Quorum) {
			if names[f] = append(names[f], g.Name); len(names[f]) == 1 {
				out = append(out, f)
			}
		}
	}
	for i, f := range out {
		out[i].About = aboutGroups(names[f])
	}
	return out
}

func troubles(g api.Group, quorum bool) (out []Finding) {
	add := func(level Level, text string) {
		what, remedy, _ := strings.Cut(text, "; ")
		out = append(out, Finding{Level: level, What: what, Remedy: remedy})
	}
	for _, why := range slices.Concat(g.Unreachable, g.Rivals) {
		add(Problem, why)
	}
	if g.Database != nil {
		for _, why := range g.Database.Warnings {
			add(Warning, "its database: "+why)
		}
	}
	// Only a node with a virtual router hears who holds a vrrp group.
	known := quorum && g.Protection != "vrrp" || g.Protection == "vrrp" && len(g.Instances) > 0
	switch explained := g.Blocked != "" || len(g.NetworkProblems()) > 0; {
	case known && !g.Held && !explained:
		add(Problem, "is held by no node: "+g.Reason)
	case g.Role == "fault":
		add(Warning, "can't be held by this node now: "+g.Reason)
	}
	return out
}

func aboutGroups(names []string) string {
	if len(names) > 1 {
		return fmt.Sprintf("group %s and %d more", names[0], len(names)-1)
	}
	return "group " + names[0]
}

// Certificates judges those by which others know this node.
func Certificates(all []api.Certificate) []Finding {
	var out []Finding
	for _, c := range all {
		about := "certificate " + c.Section
		what, remedy, _ := strings.Cut(c.Warning, "; ")
		if c.Warning == "" {
			out = append(out, Finding{OK, about, "is good until " + c.Ends, ""})
		} else {
			out = append(out, Finding{Warning, about, what, remedy})
		}
	}
	return out
}
