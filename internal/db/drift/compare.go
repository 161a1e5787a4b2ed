// Package drift finds the settings in which the database servers of a group differ, and those that
// wait for a restart. It knows no kind of server and no transport, and it changes nothing.
package drift

import (
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// Server is the settings of one node's server.
type Server struct {
	Node     string
	Settings []database.Setting
}

// Difference is a setting that two servers don't share.
type Difference struct {
	Here, There database.Setting
	Self, Peer  string
}

// Compare lists the differences between the configured values. A setting that only one server
// reports is unknown on the other, which is no difference.
func Compare(here, there Server) []Difference {
	var out []Difference
	for _, own := range here.Settings {
		i := slices.IndexFunc(there.Settings, func(s database.Setting) bool { return s.Name == own.Name })
		if i < 0 || own.Local || there.Settings[i].Local {
			continue
		}
		other := there.Settings[i]
		if own.Configured() != other.Configured() || !slices.Equal(own.Rules, other.Rules) || !slices.Equal(own.Secrets, other.Secrets) {
			out = append(out, Difference{Here: own, There: other, Self: here.Node, Peer: there.Node})
		}
	}
	return out
}

// String names the setting and both values, in one line.
func (d Difference) String() string {
	if len(d.Here.Rules)+len(d.There.Rules) == 0 {
		return fmt.Sprintf("%s is %s on %s, and %s on %s", d.Here.Name, shown(d.Here.Configured()), d.Self, shown(d.There.Configured()), d.Peer)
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

// rulesShown is how many rules of one server a line names.
const rulesShown = 5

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
	if more := len(only) - rulesShown; more > 0 {
		only = append(only[:rulesShown], fmt.Sprintf("and %d more", more))
	}
	return []string{"only " + node + " has " + strings.Join(only, ", ")}
}

func shown(value string) string {
	if value == "" {
		return "empty"
	}
	return printable.Shorten(printable.Line(value), 300)
}

// Problems are the warnings about this node's server and those of its peers.
func Problems(group string, here Server, peers []Server) []database.Problem {
	out := pending(here)
	for _, peer := range peers {
		for _, d := range Compare(here, peer) {
			remedy := "make them equal, or clients may fail after a failover: solevip db init " + group + ", on the standby"
			out = append(out, database.Problem{Code: problem.SettingsDiffer, Text: d.String(), Remedy: remedy})
		}
		out = append(out, pending(peer)...)
	}
	return out
}

func pending(s Server) (out []database.Problem) {
	for _, set := range s.Settings {
		if set.Pending {
			out = append(out, database.Problem{
				Code:   problem.RestartPending,
				Text:   fmt.Sprintf("restart pending on %s: %s is %s, and is configured as %s", s.Node, shown(set.Name), shown(set.Value), shown(set.Next)),
				Remedy: `see "Changing a setting" in docs/databases.md`,
			})
		}
	}
	return out
}
