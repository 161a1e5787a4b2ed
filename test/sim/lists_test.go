package sim

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/internal/service"
)

// listing is what a file says of each group's services and hooks.
type listing struct {
	// items are words from the top. "@" is the addresses, and a "+" at the end means other settings.
	items   string
	noHooks bool
}

var itemKinds = map[string]service.Kind{
	"volume": service.KindAgent, "disk": service.KindMount, "server": service.KindUnit,
	"export": service.KindAgent, "timer": service.KindUnit,
}

var itemNames = []string{"volume", "disk", "server", "export", "timer"}

// itemTiming is shorter than the defaults, so that time-outs strike within a storm.
var itemTiming = service.Timing{Start: 4 * time.Second, Stop: 3 * time.Second, Inspect: time.Second, Interval: 2 * time.Second, Restarts: 2}

var marker = service.Spec{Kind: service.KindAddresses}

// listingOf is the listing with which a seed's history begins.
func listingOf(seed uint64) listing {
	r := rand.New(rand.NewPCG(seed, 5))
	shapes := []string{"server @", "@ server", "disk server @", "@ export timer", "server @ timer", "disk server @ export", "volume disk server @ export timer"}
	return listing{items: shapes[r.IntN(len(shapes))], noHooks: r.IntN(2) == 0}
}

func (l listing) list(group string) (list service.List) {
	if l.items == "@" {
		return nil
	}
	for word := range strings.FieldsSeq(l.items) {
		name := strings.TrimRight(word, "+")
		spec := service.Spec{Kind: itemKinds[name], Name: group + "-" + name, Timing: itemTiming}
		switch spec.Kind {
		case service.KindUnit:
			spec.Timing.ExtendStart, spec.Timing.ExtendStop = true, true
		case service.KindMount:
			spec.Mount.Device, spec.Timing.Restarts = word, 0
		case service.KindAgent:
			spec.Agent.Type = word
		case "":
			spec = marker
		}
		list = append(list, spec)
	}
	return list
}

// label is a spec's word in a listing.
func label(s service.Spec) string {
	if _, name, _ := strings.Cut(s.Name, "-"); s.Kind == service.KindUnit {
		return name
	}
	return s.Mount.Device + s.Agent.Type
}

// configure puts the listing into a daemon's options.
func (l listing) configure(o *daemon.Options) {
	o.Shared = map[string]string{"cluster": o.Cluster}
	for i := range o.Groups {
		g := &o.Groups[i]
		if g.Services = l.list(plain(g.Name)); g.Services != nil {
			o.Shared["groups."+g.Name+".services"] = l.items
		}
		if l.noHooks {
			g.Promote, g.Demote = hook.Hook{}, hook.Hook{}
		}
	}
}

// edited is the listing with an item added, removed, changed or moved, or with the hooks added or
// removed.
func (l listing) edited(w *World) (listing, situation) {
	words, name := strings.Fields(l.items), oneOf(w, itemNames...)
	at := slices.IndexFunc(words, func(word string) bool { return strings.HasPrefix(word, name) })
	var how situation
	switch {
	case w.chance(20):
		l.noHooks, how = !l.noHooks, hooksEdited
	case at < 0:
		words, how = slices.Insert(words, w.rng.IntN(len(words)+1), name), itemAdded
	case itemKinds[name] != service.KindUnit && w.chance(50):
		words[at], how = words[at]+"+", itemChanged
	case w.chance(60):
		words, how = slices.Delete(words, at, at+1), itemRemoved
	default:
		to := (at + 1) % len(words)
		words[at], words[to], how = words[to], words[at], itemMoved
	}
	l.items = strings.Join(words, " ")
	return l, how
}

// Stack is the items of a group in one boot of a machine.
type Stack struct {
	n     *Node
	group string
	items []*Item
	stuck bool // a killed program of an item hangs in the kernel

	// These are about the time since the node last took the group.
	listings  []listing // of its daemons; any of them may be in force
	fenceable bool      // a stop has really failed, or the node was silent
	bound     bool      // the addresses have been up
	withdrawn bool      // they were taken down in order, and failsafe mode may start the group anew
}

func (n *Node) stack(group string) *Stack {
	if n.stacks[group] == nil {
		n.stacks[group] = &Stack{n: n, group: group}
	}
	return n.stacks[group]
}

// gone reports whether the stack's boot has ended.
func (s *Stack) gone() bool { return s.n.stacks[s.group] != s }

func (s *Stack) item(spec service.Spec) *Item {
	if it := s.first(func(it *Item) bool { return it.spec.Same(spec) }); it != nil {
		return it
	}
	it := &Item{stack: s, spec: spec, state: service.Stopped}
	s.items = append(s.items, it)
	return it
}

// first is the first item that matches, or nil.
func (s *Stack) first(matches func(*Item) bool) *Item {
	if i := slices.IndexFunc(s.items, matches); i >= 0 {
		return s.items[i]
	}
	return nil
}

// started is an item that a daemon has started and that is not stopped, or nil.
func (s *Stack) started() *Item { return s.first(func(it *Item) bool { return it.ours }) }

// listed are the items of a listing, from the top.
func (s *Stack) listed(l listing) (items []*Item) {
	for _, spec := range l.list(s.group) {
		if spec.Kind != service.KindAddresses {
			items = append(items, s.item(spec))
		}
	}
	return items
}

// read notes the listing of a new daemon. If the ledger names its node and nothing is started, it
// finds no record, and must assume that the record was lost.
func (s *Stack) read(l listing) {
	g := s.n.w.ledger.record.Groups[s.group]
	named := g.Holder.Node == s.n.name || g.Suspect.Node == s.n.name
	for _, it := range s.listed(l) {
		it.touched = it.touched || named && s.started() == nil && !s.n.answers(s.group)
	}
	if !slices.Contains(s.listings, l) {
		s.listings = append(s.listings, l)
	}
}

// above reports whether one spec is above another in every listing that may be in force.
func (s *Stack) above(upper, lower service.Spec) bool {
	return !slices.ContainsFunc(s.listings, func(l listing) bool {
		list := l.list(s.group)
		at := slices.IndexFunc(list, upper.Same)
		return at < 0 || at >= slices.IndexFunc(list, lower.Same)
	})
}

// hooked reports whether every listing that may be in force has hooks.
func (s *Stack) hooked() bool {
	return !slices.ContainsFunc(s.listings, func(l listing) bool { return l.noHooks })
}

// onlyGrew reports whether a listing has the items of all earlier ones, in their order.
func (s *Stack) onlyGrew(to listing) bool {
	return !slices.ContainsFunc(s.listings, func(l listing) bool {
		was := strings.Fields(l.items)
		added := func(word string) bool { return !slices.Contains(was, word) }
		return !slices.Equal(was, slices.DeleteFunc(strings.Fields(to.items), added))
	})
}
