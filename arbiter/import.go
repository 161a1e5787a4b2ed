package arbiter

import (
	"bytes"
	"compress/flate"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
)

// Origin says which import began a ledger. It is zero in a ledger that began empty.
type Origin struct {
	ID string `json:"id"` // random
	// Seal is the id of the [Seal] in the export; "" for a backup of a ledger that ran on.
	Seal string `json:"seal,omitempty"`
	// Awaited are nodes that must join before any group is taken, with spaces between them: see [Record.AwaitAll].
	Awaited string `json:"awaited,omitempty"`
}

// Import replaces an empty or a sealed ledger by a record that [Imported] made. A repeated import
// is agreed and changes nothing: one with the same [Origin], or from the same seal. It also replaces
// the import of a move that was called off.
//
// Nodes that the ledger knew before are awaited, and must register again before they act.
type Import struct {
	Node   string // the node on which the operator runs it; it need not be registered
	Record Record
}

// Actor is the node in whose name the command acts.
func (c Import) Actor() string { return c.Node }

func (c Import) String() string {
	return fmt.Sprintf("import %s with %d groups", c.Record.Origin.ID, len(c.Record.Groups))
}

// Empty reports whether nodes have at most registered: no group was taken, and no node was fenced.
func (r Record) Empty() bool { return len(r.Groups) == 0 && len(r.Fences) == 0 }

// Repeats reports whether the ledger began with this import, or with another one of the same sealed export.
func (r Record) Repeats(c Import) bool {
	origin := c.Record.Origin
	return origin.ID == r.Origin.ID || origin.Seal != "" && origin.Seal == r.Origin.Seal && !r.Sealed()
}

func (c Import) apply(r Record) (Record, error) {
	next := c.Record
	if err := next.importable(); err != nil {
		return r, err
	}
	switch {
	case r.Repeats(c):
		return r, nil
	case !r.Empty() && !r.Sealed() && !r.calledOff(next):
		return r, refuse(InUse, "the ledger is in use, and only an empty or a sealed one is replaced: choose another one, or end this one with solevip ledger export --seal")
	}
	if err := r.coveredBy(next); err != nil {
		return r, err
	}
	next.Index, next.Findings = r.Index, r.Findings
	next.Nodes, next.Groups, next.Devices = overlaid(r.Nodes, next.Nodes), overlaid(r.Groups, next.Groups), overlaid(r.Devices, next.Devices)
	for name, was := range r.Nodes {
		n := next.Nodes[name]
		n.Renewals, n.Knows = max(n.Renewals, was.Renewals)+1, 0 // a command that quotes an earlier beat is stale
		next.Nodes[name] = n
	}
	return next, nil
}

// calledOff reports whether this ledger is what a move left that was called off, and next is a new
// attempt. Calling off skips this ledger's era, so no node would join it again to seal it.
func (r Record) calledOff(next Record) bool {
	return r.Origin.Seal != "" && next.Origin.Seal != "" && next.Era() >= r.Era()+2 && !r.held()
}

// held reports whether any group has a holder.
func (r Record) held() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(r.Groups)), func(g Group) bool { return !g.Holder.IsZero() })
}

// importable refuses a record that [Imported] can't have made.
func (r Record) importable() error {
	open := func(f Fence) bool { return f.State == FenceOpen }
	switch {
	case r.Version > Version:
		return refuse(Unacceptable, "the export has version %d of the ledger, and this release knows %d: upgrade it", r.Version, Version)
	case !r.AtLeast(withSeal) || !isRunID(r.Origin.ID) || r.Sealed(), r.held(), slices.ContainsFunc(r.Fences, open):
		return refuse(Unacceptable, "an imported record has an origin, and no seal, holder or open fence")
	case len(r.Fences) > 2*fenceHistory || len(r.History) > maxHistory: // each later command would have to cut them down
		return refuse(Unacceptable, "%d fences and %d bytes of history are more than a ledger keeps", len(r.Fences), len(r.History))
	}
	return nil
}

// coveredBy refuses an import whose export is older than this sealed ledger, or of another history.
// It would give out an epoch twice, or free a group that a node still has up by this ledger.
func (r Record) coveredBy(next Record) error {
	for _, name := range slices.Sorted(maps.Keys(r.Groups)) {
		was, is := r.Groups[name], next.Groups[name]
		movedOn := is.Epoch >= was.Epoch+2*restoreLeap // a later ledger has dealt with the holder
		suspected := was.Idle() || is.Suspect.Node != "" && (is.Suspect.Node == was.Holder.Node || is.Suspect.Node == was.Suspect.Node)
		if was.Epoch > 0 && !movedOn && (is.Epoch < was.Epoch+restoreLeap || !suspected) {
			return refuse(Stale, "the export is older than this ledger, which has %s at epoch %d: export again with solevip ledger export --seal", name, was.Epoch)
		}
	}
	return nil
}

// overlaid is a new map with the entries of both, or nil if there are none. Those of top win.
func overlaid[V any](base, top map[string]V) map[string]V {
	if len(base)+len(top) == 0 {
		return nil
	}
	all := make(map[string]V, len(top))
	maps.Copy(all, base)
	maps.Copy(all, top)
	return all
}

// MaxImport bounds the JSON of an imported record, in bytes. The record must fit an arbiter's answer.
const MaxImport = 6 << 20

// packedImport is an [Import] in JSON. The record is compressed, so that thousands of groups fit one request.
type packedImport struct {
	Node   string `json:"node"`
	Record []byte `json:"record"`
}

// MarshalJSON implements [json.Marshaler].
func (c Import) MarshalJSON() ([]byte, error) {
	var packed bytes.Buffer
	w, err := flate.NewWriter(&packed, flate.DefaultCompression)
	if err == nil {
		err = errors.Join(json.NewEncoder(w).Encode(c.Record), w.Close())
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(packedImport{c.Node, packed.Bytes()})
}

// UnmarshalJSON implements [json.Unmarshaler]. Unknown fields are errors, as in [Decode].
func (c *Import) UnmarshalJSON(b []byte) error {
	var p packedImport
	if err := strict(b, &p); err != nil {
		return err
	}
	text, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(p.Record)), MaxImport+1))
	if err != nil {
		return fmt.Errorf("record: %w", err)
	}
	if len(text) > MaxImport {
		return fmt.Errorf("the record is larger than %d MiB", MaxImport>>20)
	}
	*c = Import{Node: p.Node}
	return strict(text, &c.Record)
}
