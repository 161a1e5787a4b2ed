package findings

import (
	"bytes"
	"cmp"
	"compress/flate"
	"encoding/json"
	"io"
	"maps"
	"slices"

	"github.com/solevip/solevip/internal/service"
)

// Reports are a member's reports on its groups' services, by group.
type Reports = map[string]service.Report

const (
	maxPacked   = 672       // bytes, which are 896 in the findings
	maxUnpacked = 256 << 10 // bytes
	mostNamed   = 32        // groups
)

// packedServices is stored as compressed JSON. Named groups can be read with any file. If not all
// groups fit, States has the bare state of every item, for readers with the same [Catalog].
type packedServices struct {
	Named   map[string]packedReport `json:"g,omitempty"`
	Catalog string                  `json:"c,omitempty"`
	States  string                  `json:"s,omitempty"`
}

type packedReport struct {
	Items      []packedItem `json:"i,omitempty"`
	Down       string       `json:"d,omitempty"`
	Waits      string       `json:"w,omitempty"`
	FormerHook string       `json:"h,omitempty"`
}

type packedItem struct {
	Kind       service.Kind    `json:"k"`
	Name       string          `json:"n,omitempty"`
	State      service.State   `json:"s,omitempty"`
	Why        string          `json:"w,omitempty"`
	Action     service.Action  `json:"a,omitempty"`
	Stray      bool            `json:"x,omitempty"`
	StopFailed bool            `json:"f,omitempty"`
	Restarts   int             `json:"r,omitempty"`
	LastError  string          `json:"e,omitempty"`
	Note       string          `json:"o,omitempty"`
	Pending    service.Pending `json:"p,omitempty"`
}

// Pack encodes reports for [Encode], and equal reports alike. To make room it reduces uneventful
// groups to their states, then shortens texts, and then reduces the least urgent groups, too.
func Pack(c Catalog, reports Reports) []byte {
	if len(reports) == 0 {
		return nil
	}
	w, _ := flate.NewWriter(nil, flate.DefaultCompression) // the level is valid
	states := c.states(reports)
	attempt := func(named []string, longest int) []byte {
		p := packedServices{Named: map[string]packedReport{}}
		for _, group := range named {
			p.Named[group] = packReport(reports[group], longest)
		}
		if len(named) < len(reports) {
			p.Catalog, p.States = c.id, states
		}
		return p.compress(w)
	}
	groups := slices.Sorted(maps.Keys(reports))
	if len(groups) <= mostNamed {
		if b := attempt(groups, 400); b != nil {
			return b
		}
	}
	groups = slices.DeleteFunc(groups, func(g string) bool { return urgency(reports[g]) == 0 })
	slices.SortStableFunc(groups, func(a, b string) int { return cmp.Compare(urgency(reports[b]), urgency(reports[a])) })
	for n := min(len(groups), mostNamed); n > 0; n /= 2 {
		for _, longest := range []int{400, 160, 60} {
			if b := attempt(groups[:n], longest); b != nil {
				return b
			}
		}
	}
	return attempt(nil, 0)
}

// urgency is 0 for a report that has nothing but states, 2 for present trouble, and otherwise 1.
func urgency(r service.Report) int {
	troubled := func(i service.ItemReport) bool {
		return i.Stray || i.StopFailed || i.State == service.Invalid || i.State == service.Unknown
	}
	eventful := func(i service.ItemReport) bool {
		return i != service.ItemReport{Kind: i.Kind, Name: i.Name, Result: service.Result{State: i.State}}
	}
	switch {
	case r.Down != "" || slices.ContainsFunc(r.Items, troubled):
		return 2
	case r.Waits != "" || r.FormerHook != "" || slices.ContainsFunc(r.Items, eventful):
		return 1
	}
	return 0
}

// compress returns nil if the result is too long.
func (p packedServices) compress(w *flate.Writer) []byte {
	var b bytes.Buffer
	w.Reset(&b)
	if json.NewEncoder(w).Encode(p) != nil || w.Close() != nil || b.Len() > maxPacked {
		return nil
	}
	return b.Bytes()
}

func packReport(r service.Report, longest int) packedReport {
	p := packedReport{Down: r.Down, Waits: shorten(r.Waits, longest), FormerHook: shorten(r.FormerHook, longest)}
	for _, i := range r.Items {
		p.Items = append(p.Items, packedItem{
			i.Kind, i.Name, i.State, shorten(i.Why, longest), i.Action, i.Stray, i.StopFailed,
			i.Restarts, shorten(i.LastError, longest), shorten(i.Note, longest), i.Pending,
		})
	}
	return p
}

func (p packedReport) report() service.Report {
	r := service.Report{Down: p.Down, Waits: p.Waits, FormerHook: p.FormerHook}
	for _, i := range p.Items {
		r.Items = append(r.Items, service.ItemReport{
			Kind: i.Kind, Name: i.Name, Result: service.Result{State: i.State, Why: i.Why}, Action: i.Action, Stray: i.Stray,
			StopFailed: i.StopFailed, Restarts: i.Restarts, LastError: i.LastError, Note: i.Note, Pending: i.Pending,
		})
	}
	return r
}

// unpack returns nil for damaged data.
func unpack(c Catalog, packed []byte) Reports {
	var p packedServices
	if len(packed) == 0 || json.NewDecoder(io.LimitReader(flate.NewReader(bytes.NewReader(packed)), maxUnpacked)).Decode(&p) != nil {
		return nil
	}
	out := Reports{}
	if p.Catalog == c.id {
		out = c.reports(p.States)
	}
	for group, r := range p.Named {
		out[group] = r.report()
	}
	return out
}
