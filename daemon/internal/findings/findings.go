// Package findings is the form in which a node's [api.Findings] are kept in the ledger. It decides
// what is left out when they don't fit, and not what a node finds or whether it is still true.
package findings

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/lasterror"
	"github.com/solevip/solevip/internal/problem"
)

// stored has each problem once: its sentence in Warnings, where every release looks for it, and the
// rest in the label with the same index.
type stored struct {
	Version         string            `json:"version"`
	Boot            string            `json:"boot,omitempty"`
	CanFence        map[string]bool   `json:"can_fence,omitempty"`
	NoQuorumWithout []string          `json:"no_quorum_without,omitempty"`
	PoweredOn       []string          `json:"powered_on,omitempty"`
	Failed          *lasterror.Packed `json:"failed,omitempty"`
	Services        []byte            `json:"services,omitempty"` // see [Pack]
	Warnings        []string          `json:"warnings,omitempty"`
	Labels          []label           `json:"labels,omitempty"`
	MoreWarnings    int               `json:"more_warnings,omitempty"`
}

// Encode returns at most [arbiter.MaxFindings] bytes. It stores f.Problems, not f.Warnings, in the
// room that the rest leaves. Long texts are shortened first; then the least urgent problems are
// left out, and counted.
func Encode(f api.Findings, failed *lasterror.Packed, services []byte, by arbiter.Boot) string {
	all := slices.Clone(f.Problems)
	slices.SortStableFunc(all, func(a, b api.Problem) int { return cmp.Compare(rank(b.Code), rank(a.Code)) })
	bare := stored{Version: f.Version, Boot: digest(by), CanFence: f.CanFence, NoQuorumWithout: f.NoQuorumWithout, Failed: failed, Services: services, MoreWarnings: len(all)}
	bare.PoweredOn = f.PoweredOn
	if !bare.fits() { // a verdict needs the fence paths more
		bare.Services = nil
	}
	bare.forgetFencePaths()
	var s stored
	for _, longest := range []int{math.MaxInt, 400, 200} {
		if s = bare.with(all, longest); s.MoreWarnings == 0 {
			break
		}
	}
	if !s.fits() {
		return ""
	}
	return s.String()
}

// rank is higher for a more urgent problem. Other nodes derive their verdicts from some of them.
func rank(c problem.Code) problem.Severity {
	switch c {
	case problem.PromoteFailed, problem.DemoteFailed, problem.HeldWithoutLedger:
		return problem.Outage + 1
	}
	return c.Row().Severity
}

// forgetFencePaths makes room in a cluster of dozens of long names. Working paths go first: a path
// that is not listed is unknown, so nobody relies on it.
func (s *stored) forgetFencePaths() {
	s.CanFence = maps.Clone(s.CanFence)
	for _, works := range []bool{true, false} {
		for _, node := range slices.Sorted(maps.Keys(s.CanFence)) {
			if s.fits() {
				return
			}
			if s.CanFence[node] == works {
				delete(s.CanFence, node)
			}
		}
	}
}

// with adds problems until one doesn't fit.
func (s stored) with(all []api.Problem, longest int) stored {
	for _, p := range all {
		p.What, p.Remedy, p.Command = shorten(p.What, longest), shorten(p.Remedy, longest), strings.ToValidUTF8(p.Command, "?")
		next := s
		next.Warnings, next.Labels, next.MoreWarnings = append(s.Warnings, p.String()), append(s.Labels, labelOf(p)), s.MoreWarnings-1
		if !next.fits() {
			break
		}
		s = next
	}
	return s
}

// shorten cuts the middle out of a text: its start names the subject, and a program's error ends
// with the cause. The result is valid UTF-8, so JSON keeps its length.
func shorten(text string, longest int) string {
	text = strings.ToValidUTF8(text, "?")
	if len(text) <= longest {
		return text
	}
	return strings.ToValidUTF8(text[:longest/2]+"…"+text[len(text)-longest/2:], "")
}

func (s stored) fits() bool { return len(s.String()) <= arbiter.MaxFindings }

func (s stored) String() string {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(s) // strings and numbers always encode
	return string(bytes.TrimSpace(b.Bytes()))
}

func digest(b arbiter.Boot) string {
	sum := sha256.Sum256([]byte(b.Kernel + "/" + b.Incarnation))
	return fmt.Sprintf("%x", sum[:4])
}

// Of returns what a node's registered boot has published. It is nil if there is nothing, or only
// what a former boot left.
func Of(r *arbiter.Record, node string) *api.Findings {
	var s stored
	n := r.Nodes[node]
	if json.Unmarshal([]byte(r.Findings[node]), &s) != nil {
		return nil
	}
	if s.Boot != digest(n.Boot) {
		return nil
	}
	f := api.Findings{Version: s.Version, CanFence: s.CanFence, NoQuorumWithout: s.NoQuorumWithout, Warnings: s.Warnings, MoreWarnings: s.MoreWarnings}
	f.Problems, f.PoweredOn = problem.FromTexts(s.Warnings...), s.PoweredOn
	for i, text := range s.Warnings {
		if len(s.Labels) == len(s.Warnings) {
			f.Problems[i] = s.Labels[i].problem(text)
		}
		f.Problems[i].ReportedBy = node
	}
	return &f
}

// Failures returns the last errors in a node's stored findings. It is nil if there are none, or
// another boot wrote them.
func Failures(text string, by arbiter.Boot) *lasterror.Packed {
	return storedBy(text, by).Failed
}

// Services returns the reports in a node's stored findings, for a reader with this catalog. It is
// nil if there are none, or another boot wrote them.
func Services(text string, by arbiter.Boot, c Catalog) Reports {
	return unpack(c, storedBy(text, by).Services)
}

// storedBy is zero unless the boot wrote the text.
func storedBy(text string, by arbiter.Boot) stored {
	var s stored
	if json.Unmarshal([]byte(text), &s) != nil || s.Boot != digest(by) {
		return stored{}
	}
	return s
}
