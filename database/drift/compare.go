// Package drift finds the settings in which the database servers of a group differ, and those that
// wait for a restart. It knows no kind of server and no transport, and it changes nothing.
package drift

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// Server is the settings of one node's server.
type Server struct {
	Node     string
	Settings []database.Setting
}

// Difference is a setting that two servers don't share. It has no name on a side that lacks it.
type Difference struct {
	Here, There database.Setting
	Self, Peer  string
}

// Name is the setting's name.
func (d Difference) Name() string { return cmp.Or(d.Here.Name, d.There.Name) }

// Compare lists the differences between the configured values, sorted by name. Two defaults are no
// difference, because they may depend on the machine and the version.
func Compare(here, there Server) []Difference {
	ours, weListAll := here.byName()
	theirs, theyListAll := there.byName()
	all := maps.Clone(ours)
	maps.Copy(all, theirs)
	var out []Difference
	for _, name := range slices.Sorted(maps.Keys(all)) {
		own, other := ours[name], theirs[name]
		differs := own.Configured() != other.Configured() || !slices.Equal(own.Rules, other.Rules) || !slices.Equal(own.Secrets, other.Secrets)
		if own.Name == "" || other.Name == "" { // a custom setting, or a plugin's
			differs = all[name].Explicit && weListAll && theyListAll
		}
		if differs && !own.Local && !other.Local && !(own.Default && other.Default) {
			out = append(out, Difference{Here: own, There: other, Self: here.Node, Peer: there.Node})
		}
	}
	return out
}

// byName also reports whether the list is complete. It is not while a server has given no answer.
func (s Server) byName() (all map[string]database.Setting, complete bool) {
	all = map[string]database.Setting{}
	for _, set := range s.Settings {
		all[strings.ToLower(set.Name)], complete = set, complete || set.Default
	}
	return all, complete
}

// String names the setting and both values, in one line. Only db init prints it.
func (d Difference) String() string {
	if len(d.Here.Rules)+len(d.There.Rules) == 0 {
		return fmt.Sprintf("%s is %s on %s, and %s on %s", d.Name(), shown(d.Here), d.Self, shown(d.There), d.Peer)
	}
	if slices.Equal(d.Here.Rules, d.There.Rules) {
		return fmt.Sprintf("%s has different passwords on %s than on %s", d.Here.Name, d.Self, d.Peer)
	}
	parts := slices.Concat(onlyOn(d.Peer, d.There.Rules, d.Here.Rules), onlyOn(d.Self, d.Here.Rules, d.There.Rules))
	if len(parts) == 0 {
		return fmt.Sprintf("%s has its rules in a different order on %s than on %s", d.Here.Name, d.Self, d.Peer)
	}
	return d.Here.Name + " differs: " + strings.Join(parts, "; ")
}

// onlyOn is the part of a sentence that names the rules which the others lack, if there are any.
func onlyOn(node string, rules, others []string) []string {
	var only []string
	for _, rule := range rules {
		if !slices.Contains(others, rule) {
			only = append(only, fmt.Sprintf("%.200q", rule))
		}
	}
	if len(only) == 0 {
		return nil
	}
	return []string{"only " + node + " has " + strings.Join(only, ", ")}
}

// confidential matches the names of settings that may hold a secret. A dot marks a custom setting.
var confidential = regexp.MustCompile(`\.|^init_|command|conninfo|passw(or)?d$|pwd|secret|token$|(api|access|private)_key$|filekey$|auth$|url$`)

func shown(set database.Setting) string {
	switch {
	case set.Name == "":
		return "not set"
	case set.Configured() == "":
		return "empty"
	case confidential.MatchString(set.Name):
		return "(hidden)"
	}
	return printable.Shorten(printable.Line(set.Configured()), 300)
}

// Problems name the settings that differ or wait for a restart, without their values. They are
// notes: none of them changes a verdict or sends a notification.
func Problems(group string, here Server, peers []Server) []dbstate.Problem {
	out := pending(here)
	for _, peer := range peers {
		var names []string
		for _, d := range Compare(here, peer) {
			names = append(names, d.Name())
		}
		remedy := "to see the values and copy the primary's, run on each replica: solevip db init " + group
		if ours, theirs := here.Version(), peer.Version(); ours != theirs && ours != "" && theirs != "" {
			remedy = "new defaults may be the cause, so compare the settings again after the upgrade"
			out = append(out, dbstate.Problem{
				Code: problem.VersionsDiffer, Remedy: `finish the steps of "A major upgrade" in docs/database-operation.md`,
				Text: printable.Line(fmt.Sprintf("%s runs version %s, and %s version %s", here.Node, ours, peer.Node, theirs)),
			})
		}
		out = append(out, compareCollations(here, peer)...)
		out = slices.Concat(out, note(problem.SettingsDiffer, "settings differ between "+here.Node+" and "+peer.Node, names, remedy), pending(peer))
	}
	return out
}

func pending(s Server) []dbstate.Problem {
	var names []string
	for _, set := range s.Settings {
		if set.Pending {
			names = append(names, set.Name)
		}
	}
	return note(problem.RestartPending, "restart pending on "+s.Node, names, `see "Changing a setting" in docs/database-operation.md`)
}

func note(code problem.Code, text string, names []string, remedy string) []dbstate.Problem {
	if len(names) == 0 {
		return nil
	}
	return []dbstate.Problem{{Code: code, Text: text + ": " + printable.Line(strings.Join(names, ", ")), Remedy: remedy}}
}
