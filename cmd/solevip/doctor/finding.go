package doctor

import (
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// Level says how much a finding matters.
type Level string

// The levels. Unknown is what could not be looked at: neither good nor bad.
const (
	OK      Level = "ok"
	Unknown Level = "unknown"
	Warning Level = "warning" // it works, until something else happens
	Problem Level = "problem" // the node can't do its part
)

// Finding is one thing that was looked at.
type Finding struct {
	Level  Level  `json:"level"`
	About  string `json:"about"` // such as "interface eth0"
	What   string `json:"what"`
	Remedy string `json:"remedy,omitempty"`

	Code api.Code `json:"code,omitempty"` // docs/problems.md lists them; "" only if all is well
	Node string   `json:"node,omitempty"` // that it is about, or the way to which
	// Command works when it is pasted into a shell on RunOn, or on any node. Remedy ends with it.
	Command string `json:"command,omitempty"`
	RunOn   string `json:"run_on,omitempty"`
}

// Of makes a finding of a problem.
func Of(level Level, about string, p api.Problem) Finding {
	return Finding{Level: level, About: about, What: p.What, Remedy: p.Advice(), Code: p.Code, Node: p.Node, Command: p.Command, RunOn: p.RunOn}
}

// Text is what was found, and what to do about it.
func (f Finding) Text() string { return api.Problem{What: f.What, Remedy: f.Remedy}.String() }

func passed(about, what string) Finding { return Finding{Level: OK, About: about, What: what} }

func unchecked(about, what, remedy string) Finding {
	return fault(Unknown, problem.NotChecked, about, what, remedy)
}

func fault(level Level, code api.Code, about, what, remedy string) Finding {
	return Of(level, about, api.Problem{Code: code, What: what, Remedy: remedy})
}

// of returns the finding as one about a node.
func (f Finding) of(node string) Finding {
	f.Node = node
	return f
}

// Worst is the highest level among findings; Unknown if there are none.
func Worst(found []Finding) Level {
	for _, level := range []Level{Problem, Warning, Unknown, OK} {
		if slices.ContainsFunc(found, func(f Finding) bool { return f.Level == level }) {
			return level
		}
	}
	return Unknown
}
