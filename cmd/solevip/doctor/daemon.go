package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// Cluster judges what the node's daemon knows of the cluster, without what the standings of the
// other nodes say. The command has a version, too, and has printed some warnings already.
func Cluster(s api.Status, command string, told []string, others []NodeState) []Finding {
	const about = "daemon"
	rest := report{s, told, others}.findings()
	out := []Finding{passed(about, "runs as "+s.Node)}
	switch {
	case s.OtherLedger:
		out[0] = fault(Problem, problem.OtherLedger, about, "will not hold groups or fence: the configuration names a different ledger from the one that this node belongs to", "see the warning below")
	case s.Protected() && !s.Quorum:
		out[0] = fault(Problem, problem.NoQuorum, about, "has no quorum: no failover is possible, and a holder keeps its groups only in failsafe mode, while all other members respond",
			"a majority of the ledger's nodes must run and reach each other: see the lines about the peers")
		if why := whyNoQuorum(s); why.Advice() != "" {
			out[0].What, out[0].Remedy = out[0].What+"; "+why.What, why.Advice()+"; see the lines about the peers"
		}
	case s.Protected() && s.Leader == "": // etcd may keep that from its user
		out[0].What += "; quorum"
	case s.Protected():
		out[0].What += fmt.Sprintf("; quorum, Raft leader %s", s.Leader)
		if !mayHaveOtherFile(s, rest) {
			out = append(out, passed("file", "no node is known to run with a different configuration"))
		}
	}
	if s.Version != command {
		what := fmt.Sprintf("has version %s, but this command has version %s", s.Version, command)
		out = append(out, fault(Warning, problem.OtherRelease, about, what, problem.ReloadInTurn))
	}
	if u := s.Upgrade; u != nil && len(u.WaitsFor) > 0 {
		out = append(out, fault(Warning, problem.UpgradeWaits, "ledger",
			fmt.Sprintf("is at version %d; the upgrade to version %d waits for %s", u.Version, u.To, strings.Join(u.WaitsFor, ", ")),
			"run this release on every node, or remove unused nodes from the configuration",
		))
	} else if u != nil { // only a registration raises the version, and no higher than the arbiters' own
		out = append(out, fault(Warning, problem.UpgradeWaits, "ledger",
			fmt.Sprintf("is at version %d, although every node supports version %d", u.Version, u.To),
			"run this release on all shared arbiters, if there are any; then run solevip reload on one member",
		))
	}
	return append(out, rest...)
}

// whyNoQuorum is the ledger's own account; zero if it has none.
func whyNoQuorum(s api.Status) api.Problem {
	for _, p := range s.Problems {
		if p.Code == problem.NoQuorum && p.ReportedBy == s.Node {
			return p
		}
	}
	return api.Problem{}
}

// mayHaveOtherFile reports whether some node may have another file. A text without a code may say so.
func mayHaveOtherFile(s api.Status, found []Finding) bool {
	return slices.ContainsFunc(s.Problems, func(p api.Problem) bool { return p.Code == problem.OtherFile }) ||
		slices.ContainsFunc(found, func(f Finding) bool { return f.Code == problem.Other || f.Code == problem.OtherFile })
}

// byGroups collects findings, of which groups with the same one share a line: one broken device may
// concern hundreds.
type byGroups struct {
	found, keys []Finding
	names       map[Finding][]string // by key
}

func (b *byGroups) add(group string, f Finding) { b.addAlike(group, f, f) }

// addAlike keeps the first of the findings with equal keys.
func (b *byGroups) addAlike(group string, f, key Finding) {
	if b.names == nil {
		b.names = map[Finding][]string{}
	}
	if b.names[key] = append(b.names[key], group); len(b.names[key]) == 1 {
		b.found, b.keys = append(b.found, f), append(b.keys, key)
	}
}

func (b *byGroups) findings() (out []Finding) {
	for i, f := range b.found {
		f.About = aboutGroups(b.names[b.keys[i]])
		out = append(out, f)
	}
	return out
}

func aboutGroups(names []string) string {
	if len(names) > 1 {
		return fmt.Sprintf("group %s and %d more", names[0], len(names)-1)
	}
	return "group " + names[0]
}

// noEnd is the end of a certificate that doesn't expire (RFC 5280, section 4.1.2.5).
const noEnd = "9999-12-31T23:59:59Z"

// Certificates judges those by which others know this node.
func Certificates(all []api.Certificate) []Finding {
	var out []Finding
	for _, c := range all {
		about := "certificate " + c.Section
		switch {
		case c.Warning == "" && c.Ends == noEnd:
			out = append(out, passed(about, "doesn't expire"))
		case c.Warning == "":
			out = append(out, passed(about, "is valid until "+c.Ends))
		default:
			out = append(out, Of(Warning, about, cmp.Or(c.Problem, api.Problem{Code: problem.Other, What: c.Warning})))
		}
	}
	return out
}
