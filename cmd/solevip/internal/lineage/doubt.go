package lineage

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/solevip/solevip/arbiter"
)

// Doubt is why a state directory may not belong to the ledger that a file names. A look at that
// ledger may end it: see [Doubt.Settle].
type Doubt struct {
	note   Note
	dir    string
	is     Place // the directory's
	named  Place // the file's
	kind   kind
	latest string // with twoTraces: the path of the one that was used last
}

type kind int

const (
	otherPlace kind = iota
	twoTraces       // a former release used the file's place, and another one later
	noDisk          // the Raft disk is gone, so the node could form a new ledger, or join any
	noName          // a former release didn't note the cluster's name for remote arbiters
)

// Check compares a state directory, whose note is given, with a place. It is nil when the directory
// belongs there, or nowhere.
func Check(dir string, n Note, named Place) *Doubt {
	d := &Doubt{note: n, dir: dir, is: n.Place, named: named}
	switch n.Place {
	case Place{}:
		return d.byTraces(traces(dir))
	case named:
		if _, err := os.Stat(filepath.Join(dir, raftLog)); named.Backend != Raft || err == nil {
			return nil
		}
		d.kind = noDisk
	}
	return d
}

// byTraces takes the trace that was written last for the ledger of the directory.
func (d *Doubt) byTraces(all []trace) *Doubt {
	if len(all) == 0 {
		return nil
	}
	last := slices.MaxFunc(all, func(a, b trace) int { return a.used.Compare(b.used) })
	d.is = last.Place
	switch {
	case last.may(d.named) && last.Backend == Remote:
		d.kind = noName
	case last.may(d.named):
		return nil
	case slices.ContainsFunc(all, func(t trace) bool { return t.may(d.named) }):
		d.kind, d.latest = twoTraces, last.path
	}
	return d
}

// Backend is that of the ledger that the directory belongs to.
func (d *Doubt) Backend() string { return d.is.Backend }

// Certain reports whether the file names another ledger for certain.
func (d *Doubt) Certain() bool { return d.kind == otherPlace || d.kind == twoTraces }

// Settle says why the node can't join the file's ledger, which has this record.
func (d *Doubt) Settle(node string, r arbiter.Record) error {
	n := d.note
	same := r.Origin.ID == n.Origin || r.Era() > n.Era // a backup of a former release is imported without an origin
	if !d.Certain() && same && n.related(node, r) {
		return nil
	}
	return n.Descends(node, r)
}

// What says in what the directory and the file differ.
func (d *Doubt) What() string {
	switch d.kind {
	case noDisk:
		return fmt.Sprintf("%s has lost its copy of %v", d.dir, d.is)
	case noName:
		return fmt.Sprintf("%s belongs to a ledger at remote arbiters, and the configuration names that of cluster %s", d.dir, d.named.Cluster)
	}
	return fmt.Sprintf("%s belongs to %v, and the configuration names %v", d.dir, d.is, d.named)
}

// Remedy is for a file that names another ledger.
const Remedy = "restore the previous configuration, and restart the daemon. To move the ledger, run solevip ledger export --seal with the previous configuration, then solevip ledger import. " + forget

const forget = "To begin with an empty cluster state, which leaves the databases' data alone, stop all daemons and run solevip ledger forget on every node"

// Remedy says what to do.
func (d *Doubt) Remedy() string {
	switch d.kind {
	case noDisk:
		return "start the other nodes, and this one joins them. If most copies are lost, restore a backup with solevip ledger import. " + forget
	case twoTraces:
		return fmt.Sprintf("restore the previous configuration, and restart the daemon. If the other nodes run with this configuration, stop the daemon and move %s away", d.latest)
	}
	return Remedy
}
