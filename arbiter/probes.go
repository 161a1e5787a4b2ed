package arbiter

import (
	"maps"
	"slices"
	"strings"
)

// A group's services can also be started by hand, or at boot. So each member probes them, and reports
// with its registration and its beats where it has not seen them stopped. The ledger only carries
// these reports; package claim waits for them.

// withProbes is the version that brought [Node.Probes].
const withProbes = 3

// KnowsProbes reports whether members report their probes.
func (r Record) KnowsProbes() bool { return r.AtLeast(withProbes) }

// probes is a command's report, as far as the version in force keeps it.
func (r Record) probes(text string) string {
	if !r.KnowsProbes() {
		return ""
	}
	return text
}

// Probe says why a group's services may run on a member that doesn't hold it. It is "" if they
// were seen stopped.
type Probe string

// The reports of a member.
const (
	Probing Probe = "probing" // its first probe has no answer yet
	Stray   Probe = "stray"   // it found a service that is not stopped
)

// Probes is the text of [Node.Probes] for the reports by group.
func Probes(reports map[string]Probe) string {
	var out strings.Builder
	for _, group := range slices.Sorted(maps.Keys(reports)) {
		if p := reports[group]; p != "" {
			out.WriteString(group + "\t" + string(p) + "\n")
		}
	}
	return out.String()
}

// Probe is what the node's boot last reported of a group's services.
func (n Node) Probe(group string) Probe { return Probe(lookUp(n.Probes, group)) }
