package findings

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/solevip/solevip/internal/service"
)

// Catalog lists the items of all groups of a file. Hundreds of names don't fit into the findings,
// so nodes with the same catalog can exchange one digit for each item.
type Catalog struct {
	items []catalogItem
	id    string // differs between catalogs
}

type catalogItem struct {
	group, name string
	kind        service.Kind
}

// NewCatalog takes the lists by group.
func NewCatalog(lists map[string]service.List) Catalog {
	var c Catalog
	sum := sha256.New()
	for _, group := range slices.Sorted(maps.Keys(lists)) {
		for _, s := range lists[group] {
			c.items = append(c.items, catalogItem{group, s.Name, s.Kind})
			fmt.Fprintf(sum, "%q %q %q\n", group, s.Kind, s.Name)
		}
	}
	c.id = fmt.Sprintf("%x", sum.Sum(nil)[:6])
	return c
}

// digits has the state that each digit stands for. They are stored, so new ones go to the end.
var digits = []service.State{"", service.Stopped, service.Running, service.Changing, service.Failed, service.Invalid, service.Unknown}

// states has a dash for an item that the reports lack.
func (c Catalog) states(reports Reports) string {
	out := slices.Repeat([]byte{'-'}, len(c.items))
	for at, item := range c.items {
		all := reports[item.group].Items
		if i := slices.IndexFunc(all, func(r service.ItemReport) bool { return r.Kind == item.kind && r.Name == item.name }); i >= 0 {
			out[at] = byte('0' + slices.Index(digits, all[i].State))
		}
	}
	return string(out)
}

func (c Catalog) reports(states string) Reports {
	out := Reports{}
	for at, item := range c.items[:min(len(c.items), len(states))] {
		if digit := int(states[at] - '0'); digit < len(digits) {
			r := out[item.group]
			r.Items = append(r.Items, service.ItemReport{Kind: item.kind, Name: item.name, Result: service.Result{State: digits[digit]}})
			out[item.group] = r
		}
	}
	return out
}
