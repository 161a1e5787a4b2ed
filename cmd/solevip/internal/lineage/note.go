package lineage

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/host/durable"
)

const noteFile = "lineage.json"

// maxKin bounds [Note.Kin]. It is several times the number of nodes in a cluster.
const maxKin = 128

// Note is what a state directory knows of its ledger.
type Note struct {
	Place            // zero: the directory belongs to no ledger, or a former release wrote it
	Addresses string `json:"addresses,omitempty"` // at which the ledger answered last
	Origin    string `json:"origin,omitempty"`    // the id of the import that began the ledger
	Seal      string `json:"seal,omitempty"`      // the id of the seal that is in force
	// Era is the highest [arbiter.Record.Era] that the node has seen, in any ledger. It never sinks.
	Era uint64 `json:"era,omitempty"`
	// Kin are the incarnations that the ledger has known, newest last. They are random, so they tell
	// this cluster's ledgers from those of another cluster with the same names.
	Kin []string `json:"kin,omitempty"`
	// Left is the id of the embedded ledger that the node has left, until it takes part in the new one.
	Left string `json:"left,omitempty"`
	// Next is the ledger that the node has found and joins at its next start: see [Join].
	Next *Note `json:"next,omitempty"`
}

// Read returns the note of a state directory; it is zero when there is none.
func Read(dir string) (Note, error) {
	path := filepath.Join(dir, noteFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Note{}, nil
	}
	if err != nil {
		return Note{}, err
	}
	var n Note
	if err := json.Unmarshal(b, &n); err != nil {
		return Note{}, fmt.Errorf("%s is damaged: %w", path, err)
	}
	return n, nil
}

// Write saves the note, so that a crash leaves the old one or the new one.
func (n Note) Write(dir string) error {
	b, err := json.Marshal(n)
	if err == nil {
		err = durable.WriteFile(filepath.Join(dir, noteFile), append(b, '\n'))
	}
	if err != nil {
		return fmt.Errorf("recording which ledger %s belongs to: %w", dir, err)
	}
	return nil
}

// Seeing is the note of a node that belongs to the ledger with this record.
func (n Note) Seeing(at Place, addresses string, r arbiter.Record) Note {
	var now []string
	for _, name := range slices.Sorted(maps.Keys(r.Nodes)) {
		if id := r.Nodes[name].Boot.Incarnation; id != "" {
			now = append(now, id)
		}
	}
	kin := slices.DeleteFunc(slices.Clone(n.Kin), func(id string) bool { return slices.Contains(now, id) })
	kin = append(kin, now...)
	return Note{Place: at, Addresses: addresses, Origin: r.Origin.ID, Seal: r.Seal.ID, Era: max(n.Era, r.Era()), Kin: kin[max(0, len(kin)-maxKin):]}
}

// related reports whether a ledger has known a node of this very cluster. A former release noted no
// kin; then the node's name has to do.
func (n Note) related(node string, r arbiter.Record) bool {
	if len(n.Kin) == 0 {
		return !r.Nodes[node].Boot.IsZero()
	}
	for _, known := range r.Nodes {
		if slices.Contains(n.Kin, known.Boot.Incarnation) {
			return true
		}
	}
	return false
}

// Foreign reports whether a record is certainly not of the node's ledger.
func (n Note) Foreign(node string, r arbiter.Record) bool {
	return !n.related(node, r) || n.Backend != "" && r.Origin.ID != n.Origin
}

// Why a ledger doesn't descend from a node's.
var (
	errEmpty     = errors.New("is empty")
	errOriginal  = errors.New("was not imported from this node's ledger")
	errUnrelated = errors.New("was imported from another cluster's ledger")
	errOlder     = errors.New("comes from an export that is older than this node's ledger")
)

// Descends says why a record is not of a ledger that was imported from the node's, or from a later
// one. An export that is imported a second time fails by its era: its epochs were given out, and its
// writers may be stale.
func (n Note) Descends(node string, r arbiter.Record) error {
	switch {
	case n.Seal != "" && r.Origin.Seal == n.Seal:
		return nil
	case r.Origin.ID == "" && r.Empty():
		return errEmpty
	case r.Origin.ID == "" || r.Origin.ID == n.Origin:
		return errOriginal
	case !n.related(node, r):
		return errUnrelated
	case r.Era() <= n.Era && len(r.Groups) > 0:
		return errOlder
	}
	return nil
}
