package runner

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/internal/service"
)

// list is entries from the top. A group's whole list has one marker of the addresses.
type list []*entry

func withMarker(specs service.List) service.List {
	if !slices.ContainsFunc(specs, func(s service.Spec) bool { return s.Kind == service.KindAddresses }) {
		return append(slices.Clip(specs), service.Spec{Kind: service.KindAddresses})
	}
	return specs
}

// startedList is what a former process has started.
func startedList(was rundir.Started, create func(service.Spec) *entry) list {
	l := list{}.replace(was.List, create)
	for _, e := range l {
		p := was.Progress[e.spec.Name]
		e.started, e.dead, e.onTrial = p != rundir.Unstarted, p == rundir.Unsettled, p == rundir.OnTrial
	}
	return l
}

// record is what a later process must know of the list.
func (l list) record() (specs service.List, progress map[string]rundir.Progress) {
	progress = map[string]rundir.Progress{}
	for _, e := range l {
		switch mayRun := e.started || e.doubted; {
		case e.item == nil:
		case e.onTrial && !mayRun:
			continue
		case e.onTrial:
			progress[e.spec.Name] = rundir.OnTrial
		case !mayRun:
			progress[e.spec.Name] = rundir.Unstarted
		case e.dead || e.stopFailed || e.action != "":
			progress[e.spec.Name] = rundir.Unsettled
		}
		specs = append(specs, e.spec)
	}
	return specs, progress
}

func (l list) marker() int    { return slices.IndexFunc(l, func(e *entry) bool { return e.item == nil }) }
func (l list) above() list    { return l[:l.marker()] }
func (l list) below() list    { return l[l.marker()+1:] }
func (l list) hasItems() bool { return len(l) > 1 }

// items leaves the marker out.
func (l list) items() list {
	return slices.DeleteFunc(slices.Clone(l), func(e *entry) bool { return e.item == nil })
}

// find returns the entry of a spec with that spec's timing, or nil.
func (l list) find(spec service.Spec) *entry {
	for _, e := range l {
		if e.spec.Same(spec) || e.item == nil && spec.Kind == service.KindAddresses {
			e.spec.Timing = spec.Timing
			return e
		}
	}
	return nil
}

// replace returns the file's list in place of one that is stopped.
func (l list) replace(file service.List, create func(service.Spec) *entry) (out list) {
	for _, spec := range withMarker(file) {
		e := l.find(spec)
		if e == nil {
			e = create(spec)
		}
		e.pending, e.doubted, e.onTrial, e.restarts = "", false, false, nil
		out = append(out, e)
	}
	return out
}

// merge applies the file to a list that runs. If the file only adds items, they take their places.
// Otherwise the list stays as it is, because a new item may be an old one under another name.
func (l list) merge(file service.List, create func(service.Spec) *entry) (out list) {
	file = withMarker(file)
	var kept list // in the file's order
	for _, spec := range file {
		if e := l.find(spec); e != nil {
			e.pending, kept = "", append(kept, e)
		}
	}
	if !slices.Equal(kept, l) {
		l.markDifferences(kept, file)
		return l
	}
	for _, spec := range file {
		e := l.find(spec)
		if e == nil {
			e = create(spec)
			e.onTrial = true
		}
		if e.onTrial {
			e.pending = service.Added
		}
		out = append(out, e)
	}
	return out
}

func (l list) markDifferences(kept list, file service.List) {
	place := 0
	for _, e := range l {
		switch {
		case slices.Contains(kept, e):
			if kept[place] != e && e.item != nil {
				e.pending = service.Changed
			}
			place++
		case slices.ContainsFunc(file, func(s service.Spec) bool { return s.Name == e.spec.Name }):
			e.pending = service.Changed
		default:
			e.pending = service.Removed
		}
		if e.onTrial { // the group has never needed it
			e.pending = service.Removed
		}
	}
}

// outdated reports whether the file's list waits for a stop.
func (l list) outdated() bool {
	return slices.ContainsFunc(l, func(e *entry) bool { return e.pending == service.Changed || e.pending == service.Removed })
}

// mayRun returns the items that were last seen active, or whose next check is due.
func (l list) mayRun(now time.Duration) list {
	return slices.DeleteFunc(l.items(), func(e *entry) bool { return now < e.inspectAt && !e.active() })
}

// doubt notes that any item may have been started.
func (l list) doubt() {
	for _, e := range l {
		e.doubted = true
	}
}

// stop stops the items from the bottom. Those above one that fails stay, because it needs them.
func (l list) stop(ctx context.Context) error {
	for _, e := range slices.Backward(l.items()) {
		if err := e.stop(ctx); err != nil {
			return err
		}
	}
	return nil
}

// needed reports whether the group is down without an item.
func needed(e *entry) bool { return e.item != nil && (e.pending == "" || e.pending == service.Changed) }

// state sums up the entries, and adds the file's items that wait for a stop.
func (l list) state(p phase, file service.List, now time.Duration) State {
	s := State{Started: p != idle}
	var inForce service.List
	for i, e := range l {
		inForce = append(inForce, e.spec)
		result := l.judge(i)
		if p == idle {
			s.Ineligible = cmp.Or(s.Ineligible, whyIneligible(e.spec.Name, result))
		}
		s.Items = append(s.Items, service.ItemReport{
			Kind: e.spec.Kind, Name: e.spec.Name, Result: result, Action: e.action, Stray: p == idle && e.present(),
			StopFailed: e.stopFailed, Restarts: e.recentRestarts(now), LastError: e.lastError, Note: e.note, Pending: e.pending,
		})
	}
	s.Extra = inForce.Beyond(file)
	for _, e := range l.items() {
		s.Adds = s.Adds || e.pending == service.Added
		if e.action != "" {
			s.Busy = string(e.action) + " " + e.spec.Name
		}
		if p != idle && needed(e) && (!e.started || e.dead || e.action != "") {
			s.Down = cmp.Or(s.Down, e.spec.Name)
		}
		if e.present() {
			s.Probe = arbiter.Stray
			s.Foreign = s.Foreign || p == owing && !e.started && !e.doubted
		} else if e.known == "" || e.started {
			s.Probe = cmp.Or(s.Probe, arbiter.Probing)
		}
	}
	for _, spec := range file {
		if spec.Kind != service.KindAddresses && !slices.ContainsFunc(l, func(e *entry) bool { return e.spec.Name == spec.Name }) {
			s.Items = append(s.Items, service.ItemReport{Kind: spec.Kind, Name: spec.Name, Pending: service.Added})
		}
	}
	return s
}

// judge is an entry's newest look, in the light of the entries above it.
func (l list) judge(i int) service.Result {
	e := l[i]
	if e.result.NoDevice && !slices.ContainsFunc(l[:i], func(above *entry) bool { return above.spec.Kind != service.KindMount }) {
		return service.Result{State: service.Invalid, Why: arbiter.Brief(e.spec.Mount.Device + " does not exist")}
	}
	return service.Result{State: e.result.State, Why: e.result.Why}
}

// whyIneligible says why an item keeps a backup from taking the group, or "".
func whyIneligible(name string, r service.Result) string {
	switch r.State {
	case "", service.Stopped:
		return ""
	case service.Running:
		return name + " is already running, although the node doesn't hold the group"
	}
	return name + ": " + describe(r)
}
