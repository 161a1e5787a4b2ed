package arbiter

import (
	"maps"
	"slices"
)

// restoreLeap is added to every epoch of a restored ledger: more changes of holder than there can
// have been since the backup, so that no epoch is given out twice (G4).
const restoreLeap = 1 << 32

// Restored is the ledger that may be built on a backup, which is older than what it is a backup of.
// Nothing is free in it that may be held: whoever held a group, or held it last, is its suspect, and
// is cleared by its own word, a new boot, or a fence. Epochs begin beyond any that was given out, also those of groups that the backup
// may be too old to know: groups are those of the file. Who has the data of a database is for an operator to say.
func Restored(r Record, groups ...string) Record {
	nodes := maps.Clone(r.Nodes)
	for name, n := range nodes { // what was armed then may have been stopped since, and what was cut switched on
		n.Watchdog, n.Cycle.Owed, n.Cycle.Cut = Watchdog{}, false, PowerCut{}
		nodes[name] = n
	}
	out := Record{Index: r.Index, Version: r.Version, Nodes: nodes, Groups: map[string]Group{}, Fences: append([]Fence{}, r.Fences...), Devices: r.Devices, History: r.History}
	promise := r.restoredPromise()
	for _, name := range groups {
		out.Groups[name] = Group{Epoch: restoreLeap, Promise: promise}
	}
	for name, g := range r.Groups {
		if g.Idle() && g.Addresses == "" && len(groups) > 0 && !slices.Contains(groups, name) {
			out.Groups[name] = Group{Epoch: g.Epoch + restoreLeap, Data: g.Data.restored()} // a former name: nobody could release it by the file
			continue
		}
		switch {
		case !g.Suspect.IsZero(): // a holder that was never cleared never had it up
		case !g.Holder.IsZero():
			g.Suspect = g.Holder
		default: // it may have taken it again since the backup
			g.Suspect = r.Nodes[g.Previous].Boot
		}
		if !g.Holder.IsZero() {
			g.Previous = g.Holder.Node
		}
		g.Holder, g.Next, g.Evidence, g.Protection, g.At = Boot{}, "", "", ProtectFence, 0
		g.Unclean, g.Promise, g.Failback.NextPin = Unclean{}, promise, Pin{}
		if r.KnowsFaults() {
			g.Reset = "the ledger was restored from a backup"
		}
		g.Epoch += restoreLeap
		g.Data = g.Data.restored()
		out.Groups[name] = g
	}
	for i, f := range out.Fences {
		if f.State == FenceOpen {
			out.Fences[i].State, out.Fences[i].Outcome, out.Fences[i].Detail = FenceFailed, "unknown", "the ledger was restored from a backup before the fence had a result"
		}
	}
	return out
}

// Imported is the ledger that an import builds on an export; id is random. It has at least
// [OldestVersion], so it doesn't wait for nodes that the export knew with an older release.
//
// The export of a sealed ledger is as good as that ledger, which gave out no rights since. Any other
// export is a backup: see [Restored], which the groups are for.
func Imported(export Record, id string, groups ...string) Record {
	var r Record
	export.Version = max(export.Version, OldestVersion)
	if export.Sealed() {
		r = succeeding(export)
	} else {
		r = Restored(export, groups...)
	}
	r.Origin = Origin{ID: id, Seal: export.Seal.ID}
	return r
}

// succeeding is the ledger that goes on from a sealed one. Each holder may still renew there, so it
// is the suspect here, and is awaited.
func succeeding(sealed Record) Record {
	r := sealed
	r.Seal, r.Findings, r.Nodes, r.Groups = Seal{}, nil, maps.Clone(r.Nodes), maps.Clone(r.Groups)
	for name, n := range r.Nodes { // these reports go on to the sealed ledger, and are stale here
		n.Watchdog, n.Down, n.Ineligible, n.Ranks, n.Probes, n.Servers, n.ServersStale = Watchdog{}, "", "", "", "", "", false
		r.Nodes[name] = n
	}
	var awaited []string
	for name, g := range r.Groups {
		if g.Data.Known() {
			g.Data = g.Data.succeeding(sealed.NewestHeartbeat(name), !g.Holder.IsZero())
		}
		if !g.Holder.IsZero() {
			g.Holder, g.Suspect, g.Previous, g.Evidence = Boot{}, g.Holder, g.Holder.Node, ""
		}
		if !g.Suspect.IsZero() {
			g.Protection = ProtectFence // a lease never expires here that is renewed there
			awaited = append(awaited, g.Suspect.Node)
			g.Reset = "the ledger was migrated, or its migration was cancelled"
		}
		g.Epoch += restoreLeap
		r.Groups[name] = g
	}
	slices.Sort(awaited)
	return r.Await(slices.Compact(awaited)...)
}

// succeeding is what stays true of a database while the sealed ledger runs on. The writer does, since no
// other node opens there. A writer that holds the group goes on committing, and may lose its partner.
func (d Data) succeeding(newest Heartbeat, held bool) Data {
	d.Heartbeat = newest
	if held {
		d.Standby, d.RunID, d.Heartbeat.Last = "", "", false
		d.Serial++
	}
	return d
}

// Await returns a restored ledger in which these nodes are waited for. Their machines ran when it
// was begun, so they may have released what the backup says they held. What they knew of the ledger
// is forgotten until they register.
func (r Record) Await(nodes ...string) Record {
	for _, name := range nodes {
		if n, known := r.Nodes[name]; known {
			n.Knows = 0
			r = r.withNode(name, n)
		}
	}
	return r
}

// Awaits reports whether the suspect of a group has not registered since the ledger was begun anew,
// see [Record.Await].
func (r Record) Awaits(g Group) bool {
	n := r.Nodes[g.Suspect.Node]
	return g.Epoch >= restoreLeap && !g.Suspect.IsZero() && n.Knows == 0 && !n.Fenced
}

// Expects reports whether a node must register in this imported ledger before it acts.
func (r Record) Expects(node string) bool { return r.Origin.ID != "" && r.Nodes[node].Knows == 0 }
