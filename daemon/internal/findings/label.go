package findings

import (
	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// label is all of a problem but its words. Of those it has the lengths in bytes, by which they are
// taken from the stored sentence.
type label struct {
	Code    problem.Code `json:"c"`
	Group   string       `json:"g,omitempty"`
	Node    string       `json:"n,omitempty"`
	Device  string       `json:"d,omitempty"`
	RunOn   string       `json:"o,omitempty"`
	Lengths [4]int       `json:"l"`           // of What, the whole advice, Remedy and Command
	Denies  bool         `json:"b,omitempty"` // see [problem.Problem.DeniesFailover]
}

func labelOf(p api.Problem) label {
	lengths := [4]int{len(p.What), len(p.Advice()), len(p.Remedy), len(p.Command)}
	return label{p.Code, p.Group, p.Node, p.Device, p.RunOn, lengths, p.DeniesFailover}
}

// problem puts a label and its sentence together. If they don't match, the sentence stays whole.
func (l label) problem(text string) api.Problem {
	whole := api.Problem{Code: problem.Other, What: text}
	what, advice, remedy, command := l.Lengths[0], l.Lengths[1], l.Lengths[2], l.Lengths[3]
	if l.Code == "" || min(what, remedy, command) < 0 || max(what, advice) > len(text) || max(remedy, command) > advice {
		return whole
	}
	tail := text[len(text)-advice:]
	p := api.Problem{
		Code: l.Code, Group: l.Group, Node: l.Node, Device: l.Device, RunOn: l.RunOn, DeniesFailover: l.Denies,
		What: text[:what], Remedy: tail[:remedy], Command: tail[advice-command:],
	}
	if p.String() != text {
		return whole
	}
	return p
}
