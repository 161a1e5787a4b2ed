package daemon

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// What must be the same on every node travels with each registration, as a text in the ledger, and
// every node compares the others' with its own: so a file that was changed on one node only is seen
// on all of them, whatever keeps the ledger.
//
// The text is small, because the ledger goes to every node with every beat. Its first line says how
// much detail it has; then comes a key and a value per line. Long values are hashes, and in a large
// file each group's keys are folded into one hash, or all groups into one.
const (
	sharedLimit = 2048 // bytes of the text
	sharedValue = 64   // bytes of a value that is not hashed
	sharedShown = 8    // differences that a warning lists
)

// The details of a text, finest first.
var details = []string{"all", "groups", "sum"}

// sharedText is the text for facts: the finest that is short enough.
func sharedText(facts map[string]string) string {
	if len(facts) == 0 {
		return ""
	}
	for _, d := range details {
		if t := sharedAt(facts, d); len(t) <= sharedLimit {
			return t
		}
	}
	return "detail none\n"
}

// sharedAt is the text for facts in a given detail.
func sharedAt(facts map[string]string, detail string) string {
	folded := map[string]*strings.Builder{}
	out := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(facts)) {
		into := key
		switch group, in := groupOf(key); {
		case detail == "groups" && in:
			into = group
		case detail == "sum" && in:
			into = "groups"
		}
		if into == key {
			out[key] = short(facts[key])
			continue
		}
		if folded[into] == nil {
			folded[into] = &strings.Builder{}
		}
		fmt.Fprintf(folded[into], "%s %s\n", key, facts[key])
	}
	for into, lines := range folded {
		out[into] = digest(lines.String())
	}
	var b strings.Builder
	fmt.Fprintf(&b, "detail %s\n", detail)
	for _, key := range slices.Sorted(maps.Keys(out)) {
		fmt.Fprintf(&b, "%s %s\n", key, out[key])
	}
	return b.String()
}

// groupOf is groups.NAME of a key groups.NAME.anything.
func groupOf(key string) (string, bool) {
	parts := strings.SplitN(key, ".", 3)
	if len(parts) < 3 || parts[0] != "groups" {
		return "", false
	}
	return parts[0] + "." + parts[1], true
}

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("#%x", sum[:4])
}

func short(value string) string {
	if len(value) > sharedValue || strings.ContainsAny(value, "\n") {
		return digest(value)
	}
	return value
}

// differences says key by key where another node's text differs from this node's facts.
func differences(facts map[string]string, self, node, theirs string) []string {
	first, rest, _ := strings.Cut(theirs, "\n")
	detail := strings.TrimPrefix(first, "detail ")
	if !slices.Contains(details, detail) {
		return nil // of another release
	}
	_, own, _ := strings.Cut(sharedAt(facts, detail), "\n")
	here, there := sharedKeys(own), sharedKeys(rest)
	keys := map[string]bool{}
	for _, m := range []map[string]string{here, there} {
		for key := range m {
			keys[key] = true
		}
	}
	var out []string
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if says := difference(key, self, node, here, there); says != "" && !slices.Contains(out, says) {
			out = append(out, says)
		}
	}
	return out
}

func difference(key, self, node string, here, there map[string]string) string {
	mine, isHere := here[key]
	their, isThere := there[key]
	key = asInFile(key)
	switch {
	case mine == their && isHere == isThere:
		return ""
	case isHere && isThere && (strings.HasPrefix(mine, "#") || strings.HasPrefix(their, "#")):
		return key + " differs"
	case isHere && isThere:
		return fmt.Sprintf("%s is %s on %s and %s on %s", key, mine, self, their, node)
	case isHere:
		return fmt.Sprintf("%s is only on %s", whole(key, there), self)
	}
	return fmt.Sprintf("%s is only on %s", whole(key, here), node)
}

// asInFile writes the key of an instance as check does. The ledger counts instances from 1.
func asInFile(key string) string {
	group, in := groupOf(key)
	number, isInstance := strings.CutPrefix(key, group+".instances.")
	if n, err := strconv.Atoi(number); in && isInstance && err == nil {
		return fmt.Sprintf("%s.instances[%d]", group, n-1)
	}
	return key
}

// whole is the key's group when the other side has nothing of it, else the key.
func whole(key string, other map[string]string) string {
	group, in := groupOf(key)
	if !in {
		return key
	}
	for k := range other {
		if g, _ := groupOf(k); g == group {
			return key
		}
	}
	return group
}

// lackedAddresses is the problem of a member whose file lacks addresses that the holder has up.
// Their clients would get no answer after a take-over.
func (v *view) lackedAddresses(g *group) []api.Problem {
	name := g.nameIn(v.record)
	in := v.record.Groups[name]
	if !g.o.Member || in.Holder.IsZero() || in.Holder.Node == v.o.Node || in.Addresses == (Group{Name: name}).unique() {
		return nil
	}
	lacked := arbiter.Without(in.Addresses, g.o.unique())
	if lacked == "" {
		return nil
	}
	return []api.Problem{{
		Code: problem.OtherFile, Group: g.o.Name, Node: v.o.Node, What: fmt.Sprintf("the file of %s does not give the group the address %s", v.o.Node, strings.Fields(lacked)[0]),
		Remedy: "use the same file on every node, and on one after the other", Command: problem.Solevip("reload"),
	}}
}

// sharedFile is what a node's text has of its file, by key.
type sharedFile map[string]string

// withholds reports whether the file is known not to let a node hold a group.
func (f sharedFile) withholds(group, node string) bool {
	switch f["detail"] {
	case "all":
		return f["groups."+group+".priority."+node] == ""
	case "groups":
		return f["groups."+group] == ""
	}
	return false
}

func sharedKeys(lines string) map[string]string {
	out := map[string]string{}
	for line := range strings.Lines(lines) {
		key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		out[key] = value
	}
	return out
}

// fileCheck compares the other nodes' files with this node's, each text once.
type fileCheck struct {
	facts    map[string]string   // of this node's file, see Options.Shared
	compared map[string]compared // by node
}

// compared is the text that a node registered, and what is to be said of it.
type compared struct {
	text    string
	problem api.Problem
}

// problems name the nodes that run with another file than this one.
func (c *fileCheck) problems(self string, nodes []Node, r arbiter.Record) (out []api.Problem) {
	for _, n := range nodes {
		text := r.Nodes[n.Name].Shared
		if n.Name == self || text == "" || r.Nodes[n.Name].Fenced || r.Expects(n.Name) {
			continue
		}
		if c.compared[n.Name].text != text {
			c.compared[n.Name] = compared{text, otherFile(differences(c.facts, self, n.Name, text), self, n.Name)}
		}
		out = append(out, present(c.compared[n.Name].problem)...)
	}
	return out
}

// otherFile is the problem that the differences are; it is zero without any.
func otherFile(found []string, self, node string) api.Problem {
	if len(found) == 0 {
		return api.Problem{}
	}
	more := ""
	if extra := len(found) - sharedShown; extra > 0 {
		found, more = found[:sharedShown], fmt.Sprintf("; and %d more", extra)
	}
	return api.Problem{
		Code: problem.OtherFile, Node: node,
		What:   fmt.Sprintf("%s was started with another file than %s: %s%s", node, self, strings.Join(found, "; "), more),
		Remedy: "use the same file on every node, and on one after the other", Command: problem.Solevip("reload"),
	}
}
