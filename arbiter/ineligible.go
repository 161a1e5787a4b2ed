package arbiter

import (
	"maps"
	"slices"
	"strings"
	"unicode"
)

// A planned move should not go to a node that can't take the group, and an operator whose move
// failed wants to read the reason. Both are known on another node than the one that is asked. So
// from version 2 on, a renewal names the groups that its boot can't take, and a release gives its
// reason. Both are for people: no rule depends on them.

// maxWhy bounds one reason in the ledger, and maxIneligible all reasons of a node, in bytes.
const (
	maxWhy        = 300
	maxIneligible = 4096
)

// Brief makes a reason fit for the ledger: one line, without control characters. Of a long one the
// end is kept, too, because that is where the last line of a hook stands.
func Brief(why string) string {
	why = strings.ToValidUTF8(why, "\uFFFD")
	why = strings.Join(strings.FieldsFunc(why, func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }), " ")
	if len(why) <= maxWhy {
		return why
	}
	head, tail := why[:maxWhy/3], why[len(why)-maxWhy/2:]
	return strings.ToValidUTF8(head, "") + " ... " + strings.ToValidUTF8(tail, "")
}

// Ineligible formats [Node.Ineligible] from the reason, by group, why a node can't take that group.
// A reason is left out where the text would get too long.
func Ineligible(why map[string]string) string {
	var out strings.Builder
	for _, group := range slices.Sorted(maps.Keys(why)) {
		reason := Brief(why[group])
		if out.Len()+len(group)+len(reason) > maxIneligible {
			reason = "see solevip status there"
		}
		out.WriteString(group + "\t" + reason + "\n")
	}
	return out.String()
}

// WhyIneligible is why the node's boot can't take a group, as of its last renewal, or "".
func (n Node) WhyIneligible(group string) string { return lookUp(n.Ineligible, group) }

// lookUp finds a group's value in lines of a name, a tab and a value.
func lookUp(lines, group string) string {
	for line := range strings.Lines(lines) {
		if name, reason, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t"); name == group {
			return reason
		}
	}
	return ""
}

// AllIneligible is [Node.WhyIneligible] for all groups, or nil.
func (n Node) AllIneligible() map[string]string {
	if n.Ineligible == "" {
		return nil
	}
	why := map[string]string{}
	for line := range strings.Lines(n.Ineligible) {
		name, reason, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		if !strings.HasSuffix(name, replicaSuffix) {
			why[name] = reason
		}
	}
	return why
}

// replicaSuffix follows the group's name in a [Replica] line. No group's name has a slash, so older
// releases store the line and never look it up.
const replicaSuffix = "/replica"

// Replica is a further line of [Node.Ineligible]: the node can't take the group only because its
// server is a healthy replica, which manager could promote. It is sent in the same renewal as the
// reason, so the two never disagree.
func Replica(group, manager string) string {
	return group + replicaSuffix + "\t" + Brief(manager) + "\n"
}

// Managers returns the manager in each of the node's [Replica] lines, by group, or nil.
func (n Node) Managers() (managers map[string]string) {
	for line := range strings.Lines(n.Ineligible) {
		if group, manager, found := strings.Cut(strings.TrimSuffix(line, "\n"), replicaSuffix+"\t"); found {
			if managers == nil {
				managers = map[string]string{}
			}
			managers[group] = manager
		}
	}
	return managers
}
