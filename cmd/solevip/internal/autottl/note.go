// Package autottl chooses the ttl of a node whose file has none, and moves a running cluster to it.
//
// The choice depends on the other nodes, but a daemon needs its ttl before it can read the ledger. So
// it starts with what it has noted in its state directory, and reloads if the ledger then says
// something else. The package has no part in safety: each node registers its ttl before it uses it,
// and a challenger waits for the longer of two.
package autottl

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/cmd/solevip/internal/lineage"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/host/durable"
)

const noteFile = "platforms.json"

// Note is what a node remembers of its cluster. A new node has the zero value.
type Note struct {
	// Older says that a node of an older release takes part, which has only the short default.
	Older bool `json:"older,omitempty"`
	// Platforms has what the nodes have reported, once all of them were upgraded.
	Platforms map[string]arbiter.Platform `json:"platforms,omitempty"`
}

// ReadNote reads a state directory's note, and reports whether there is one. A node that belongs to a
// ledger and has no note was upgraded just now.
func ReadNote(stateDir string) (n Note, found bool) {
	text, _ := os.ReadFile(filepath.Join(stateDir, noteFile))
	if json.Unmarshal(text, &n) == nil {
		return n, true
	}
	ledger, _ := lineage.Read(stateDir)
	return Note{Older: ledger.Backend != "" || lineage.HasTraces(stateDir)}, false
}

func (n Note) write(stateDir string) error {
	text, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(stateDir, noteFile), text)
}

// updated returns the note with what a record adds. An upgrade is never undone, not even by a ledger
// that is restored from an older backup.
func (n Note) updated(r arbiter.Record) Note {
	next := Note{Platforms: maps.Clone(n.Platforms)}
	for name, node := range r.Nodes {
		if node.Platform == "" {
			continue
		}
		if next.Platforms == nil {
			next.Platforms = map[string]arbiter.Platform{}
		}
		next.Platforms[name] = node.Platform
	}
	next.Older = len(next.Platforms) == 0 && (n.Older || r.AwaitsPlatforms())
	return next
}

func (n Note) equal(other Note) bool {
	return n.Older == other.Older && maps.Equal(n.Platforms, other.Platforms)
}

// TTL returns the ttl for a configuration. A node that has not reported its platform is taken to have
// this node's, so that most new clusters begin with the right ttl.
func (n Note) TTL(c config.Config, here arbiter.Platform) time.Duration {
	switch {
	case !c.Omitted.TTL:
		return c.Timing.TTL
	case n.Older:
		return config.ShortTTL
	}
	return config.DefaultTTL(c, func(node string) bool {
		platform, reported := n.Platforms[node]
		return platform == arbiter.Virtual || !reported && here == arbiter.Virtual
	})

}

// decides reports whether the ttl no longer depends on a node that has not reported its platform.
func (n Note) decides(c config.Config) bool {
	members := config.FencedMembers(c)
	has := func(p arbiter.Platform) bool {
		return slices.ContainsFunc(members, func(node string) bool { return n.Platforms[node] == p })
	}
	return n.Older || len(n.Platforms) > 0 && (has(arbiter.Virtual) || !has(""))
}
