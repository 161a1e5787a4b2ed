package api

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// causes are why a device could not prove a node off: what its error has in it, and what that means to an operator.
// The first that matches counts, so that what a human can mend comes before what follows from it.
var causes = []struct {
	says  *regexp.Regexp
	means string
}{
	{regexp.MustCompile(`refuses the user name, password`), "wrong user name, password or rights"},
	{regexp.MustCompile(`certificate isn't trusted`), "its certificate isn't trusted"},
	{regexp.MustCompile(`accepts none of the cipher suites`), "no cipher suite in common"},
	{regexp.MustCompile(`has no free session`), "it has no free session"},
	{regexp.MustCompile(`may cut another machine`), "it may cut another machine"},
	{regexp.MustCompile(`said off while its node was running`), "it said off while the node was running"},
	{regexp.MustCompile(`it says off, and may not know`), "it says off, and may not know"},
	{regexp.MustCompile(`it is still starting`), "it is still starting"},
	{regexp.MustCompile(`the right to fence was lost`), "called off"},
	{regexp.MustCompile(`not off [0-9.]+[mµ]?s after the command`), "it says on"},
	{regexp.MustCompile(`no answer|time limit|silence after the command`), "no answer"},
	{regexp.MustCompile(`says neither on nor off`), "it says neither on nor off"},
}

// causeLimit is how much of an error is shown that isn't among the causes, in characters.
const causeLimit = 80

// cause is an error of a fence device in a few words.
func cause(text string) string {
	for _, c := range causes {
		if c.says.MatchString(text) {
			return c.means
		}
	}
	if runes := []rune(text); len(runes) > causeLimit {
		return string(runes[:causeLimit]) + "…"
	}
	return text
}

var (
	// levelBegins is where a fence's detail comes to the next level.
	levelBegins = regexp.MustCompile(`(?:^|; )level [0-9]+: `)
	// action is what a device was asked for; its name stands before it.
	action = regexp.MustCompile(` (?:status|off|on)$`)
)

// Cause is why a fence failed, in a few words for each level: "ipmi 10.1.0.5: no answer". Detail has all of it.
func (f Fence) Cause() string {
	var out []string
	for _, level := range levelBegins.Split(f.Detail, -1) {
		device, text, found := strings.Cut(level, ": ")
		switch {
		case level == "":
		case found:
			out = append(out, action.ReplaceAllString(device, "")+": "+cause(text))
		default:
			out = append(out, cause(level))
		}
	}
	return strings.Join(slices.Compact(out), "; ")
}

// Cause is why a check of a device failed, in a few words.
func (p FencePath) Cause() string { return p.Device + ": " + cause(p.Error) }

// Brief is a text of the status, with a few words instead of all that fence devices said.
func (s Status) Brief(text string) string {
	for _, f := range s.Fences {
		if f.State == "failed" && f.Detail != "" {
			text = strings.ReplaceAll(text, f.Outcome+": "+f.Detail, f.Cause())
		}
	}
	for _, n := range s.Nodes {
		for _, p := range n.FencePaths {
			if p.Error != "" {
				text = strings.ReplaceAll(text, fmt.Sprintf("%s: %s (power %s)", p.Device, p.Error, p.Power), p.Cause())
			}
		}
	}
	return text
}

// LastFailed is the last fence of a node, if it failed.
func (s Status) LastFailed(node string) (Fence, bool) {
	i := slices.IndexFunc(s.Fences, func(f Fence) bool { return f.Target == node && f.State != "open" })
	if i < 0 || s.Fences[i].State != "failed" {
		return Fence{}, false
	}
	return s.Fences[i], true
}

// newsFor is how long a fence is news after it was settled.
const newsFor = time.Hour

// News are the fences that still matter: those under way, those of a node for which a group waits, and those that were
// settled within the last hour.
func (s Status) News(now time.Time) []Fence {
	var out []Fence
	for _, f := range s.Fences {
		at, err := time.Parse(time.RFC3339, f.At)
		waits := slices.ContainsFunc(s.Groups, func(g Group) bool { return g.Suspect == f.Target })
		if f.Outcome == "" || waits || err != nil || now.Sub(at) < newsFor {
			out = append(out, f)
		}
	}
	return out
}
