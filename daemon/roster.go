package daemon

import (
	"slices"
	"time"

	"github.com/solevip/solevip/daemon/internal/timerheap"
)

// roster is the groups at work on this node, and their virtual routers.
type roster struct {
	groups  []*group
	byName  map[string]*group
	routers map[routerKey]*router
	batches map[batchKey]*advertBatch
	timers  timerheap.Heap[*group]
	inFile  []string // the names of the file's groups
	moved   bool     // some group is not as it was when the session was told

	lastErrors *lastErrors
}

// routerKey finds the virtual router that an advert is for.
type routerKey struct {
	link Link
	vrid uint8
}

func (r *roster) add(g *group) {
	g.timer = timerheap.NewTimer(g, len(r.groups))
	r.groups = append(r.groups, g)
	r.byName[g.o.Name] = g
	for i, one := range g.routers {
		if one.link != nil {
			r.routers[routerKey{one.link, g.o.Instances[i].Router.VRID}] = one
			r.join(one, g.o.Instances[i].Router.Interval)
		}
	}
}

// join puts a virtual router in the batch that its adverts are sent with.
func (r *roster) join(one *router, interval time.Duration) {
	if r.batches == nil {
		r.batches = map[batchKey]*advertBatch{}
	}
	key := batchKey{one.link, interval}
	if r.batches[key] == nil {
		r.batches[key] = &advertBatch{link: one.link}
	}
	one.batch = r.batches[key]
	one.batch.routers = append(one.batch.routers, one)
}

func (r *roster) remove(g *group) {
	r.groups = slices.DeleteFunc(r.groups, func(o *group) bool { return o == g })
	delete(r.byName, g.o.Name)
	r.timers.Remove(&g.timer)
}

// idle reports whether nothing is left to hand over.
func (r *roster) idle() bool {
	return !slices.ContainsFunc(r.groups, func(g *group) bool { return g.o.Member && !g.machine.Idle() })
}

// links are the distinct links of all groups.
func (r *roster) links() []Link {
	var out []Link
	for _, g := range r.groups {
		for _, one := range g.routers {
			if one.link != nil && !slices.Contains(out, one.link) {
				out = append(out, one.link)
			}
		}
	}
	return out
}

// mayHold names the groups that this node may hold.
func (r *roster) mayHold() []string {
	return r.names(func(g *group) bool { return g.o.Member && !g.left })
}

// inherited names the groups that an earlier process left up, by their files.
func (r *roster) inherited() []string {
	return r.names(func(g *group) bool { return g.in() != nil })
}

func (r *roster) names(which func(*group) bool) []string {
	var out []string
	for _, g := range r.groups {
		if which(g) {
			out = append(out, g.o.Name)
		}
	}
	return out
}

func setOf(names []string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}
