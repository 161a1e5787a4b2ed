// Package confdiff finds nodes whose configurations differ. It is given the settings that must be
// equal on all nodes, and does not choose them.
//
// Each node registers a summary of these settings in the ledger, and compares the other nodes'
// summaries with its own. So all nodes notice a file that was changed on only one, with any kind of
// ledger.
//
// A summary is small, because the ledger goes to every node with every beat. Its first line names
// its level of detail, and each other line has a key and a value. Long values are hashed. In a
// large file, each group's keys are folded into one hash, or all groups into one.
package confdiff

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

// These limit a summary, and a warning about it.
const (
	maxText   = 2048 // bytes of the text
	maxValue  = 64   // bytes of a value that is not hashed
	maxListed = 8    // differences that a warning lists
)

// details are the levels of detail, finest first.
var details = []string{"all", "groups", "sum"}

// Encode returns the most detailed summary that is short enough.
func Encode(settings map[string]string) string {
	if len(settings) == 0 {
		return ""
	}
	for _, d := range details {
		if t := encodeAt(settings, d); len(t) <= maxText {
			return t
		}
	}
	return "detail none\n"
}

// encodeAt returns the summary at one level of detail.
func encodeAt(settings map[string]string, detail string) string {
	folded := map[string]*strings.Builder{}
	out := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		into := key
		switch group, in := groupOf(key); {
		case detail == "groups" && in:
			into = group
		case detail == "sum" && in:
			into = "groups"
		}
		if into == key {
			out[key] = short(settings[key])
			continue
		}
		if folded[into] == nil {
			folded[into] = &strings.Builder{}
		}
		fmt.Fprintf(folded[into], "%s %s\n", key, settings[key])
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

// groupOf returns "groups.NAME" for a key below that.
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
	if len(value) > maxValue || strings.ContainsAny(value, "\n") {
		return digest(value)
	}
	return value
}

// Agrees reports whether another node's summary has this node's value of a key. A folded summary
// must agree in everything that the key is folded with.
func Agrees(settings map[string]string, theirs, key string) bool {
	there := Decode(theirs)
	if !slices.Contains(details, there["detail"]) {
		return true // there is nothing to compare
	}
	here := Decode(encodeAt(settings, there["detail"]))
	group, _ := groupOf(key)
	return here[key] == there[key] && here[group] == there[group] && here["groups"] == there["groups"]
}

// SamePriorities reports whether two nodes' summaries agree on a group's priorities and preempt.
// Folded summaries must agree in everything that those keys are folded with.
func SamePriorities(ours, theirs, group string) bool {
	if ours == theirs {
		return true
	}
	group = "groups." + group
	relevant := func(text string) Summary {
		s := Decode(text)
		maps.DeleteFunc(s, func(key, _ string) bool {
			return key != "groups" && key != group && key != group+".preempt" && !strings.HasPrefix(key, group+".priority.")
		})
		return s
	}
	return maps.Equal(relevant(ours), relevant(theirs))
}

// differences lists the keys in which another node's summary differs from this node's settings.
func differences(settings map[string]string, self, node, theirs string) []string {
	first, rest, _ := strings.Cut(theirs, "\n")
	detail := strings.TrimPrefix(first, "detail ")
	if !slices.Contains(details, detail) {
		return nil // another release wrote it
	}
	_, own, _ := strings.Cut(encodeAt(settings, detail), "\n")
	here, there := Decode(own), Decode(rest)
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

// asInFile spells the key of an instance as solevip check does. The ledger counts instances from 1.
func asInFile(key string) string {
	group, in := groupOf(key)
	number, isInstance := strings.CutPrefix(key, group+".instances.")
	if n, err := strconv.Atoi(number); in && isInstance && err == nil {
		return fmt.Sprintf("%s.instances[%d]", group, n-1)
	}
	return key
}

// whole returns the key's group if the other side lacks that whole group, or else the key.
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

// Summary is a node's decoded summary, by key.
type Summary map[string]string

// Withholds reports whether the file is known not to let a node hold a group.
func (f Summary) Withholds(group, node string) bool {
	switch f["detail"] {
	case "all":
		return f["groups."+group+".priority."+node] == ""
	case "groups":
		return f["groups."+group] == ""
	}
	return false
}

// Decode parses the result of [Encode].
func Decode(lines string) Summary {
	out := map[string]string{}
	for line := range strings.Lines(lines) {
		key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		out[key] = value
	}
	return out
}

// Checker compares the other nodes' summaries with this node's settings, and caches the results.
type Checker struct {
	settings map[string]string
	compared map[string]compared // by node
}

// NewChecker returns a checker for this node's settings.
func NewChecker(settings map[string]string) *Checker {
	return &Checker{settings, map[string]compared{}}
}

// compared is a node's summary, and the result of its comparison.
type compared struct {
	text    string
	problem api.Problem
}

// Problems names the nodes that run with another configuration than this one.
func (c *Checker) Problems(self string, nodes []string, r arbiter.Record) (out []api.Problem) {
	for _, node := range nodes {
		text := r.Nodes[node].Shared
		if node == self || text == "" || r.Nodes[node].Fenced || r.Expects(node) {
			continue
		}
		if c.compared[node].text != text {
			c.compared[node] = compared{text, otherFile(differences(c.settings, self, node, text), self, node)}
		}
		if p := c.compared[node].problem; !p.IsZero() {
			out = append(out, p)
		}
	}
	return out
}

// otherFile makes one problem of all differences. It is zero if there are none. The sentence must
// contain "was started with another file", because clients search the warnings for that.
func otherFile(found []string, self, node string) api.Problem {
	if len(found) == 0 {
		return api.Problem{}
	}
	more := ""
	if extra := len(found) - maxListed; extra > 0 {
		found, more = found[:maxListed], fmt.Sprintf("; and %d more", extra)
	}
	return problem.NewFilesDiffer(problem.OtherFile, node, fmt.Sprintf(
		"configuration mismatch: %s was started with another file than %s: %s%s",
		node, self, strings.Join(found, "; "), more))
}
