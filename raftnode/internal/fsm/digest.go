package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"slices"
	"sync"

	"github.com/solevip/solevip/arbiter"
)

// keptSamples is how many samples a replica keeps. It takes one a second, and the other replicas
// are at most a few behind.
const keptSamples = 8

// sample is a replica's state after one entry. It includes one tenant, and the tenants take turns.
type sample struct {
	index  uint64
	own    arbiter.Record
	name   string // the tenant's name
	tenant arbiter.Record
	sum    string // the digest, which is computed on first use
}

// samples holds a replica's newest samples, the oldest first.
type samples struct {
	mu   sync.Mutex
	kept []sample
	// Most records have the same groups as the one before, so the groups' digest is cached.
	groups    map[string]arbiter.Group
	groupsSum string
}

func (s *samples) add(x sample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.kept) == keptSamples {
		s.kept = slices.Delete(s.kept, 0, 1)
	}
	s.kept = append(s.kept, x)
}

func (s *samples) digests() map[uint64]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := map[uint64]string{}
	for i := range s.kept {
		x := &s.kept[i]
		if x.sum == "" {
			x.sum = s.digest(x)
		}
		out[x.index] = x.sum
	}
	return out
}

func (s *samples) digest(x *sample) string {
	rest := x.own
	if s.groupsSum == "" || !maps.Equal(s.groups, rest.Groups) {
		s.groups, s.groupsSum = rest.Groups, digestOf(arbiter.Record{Groups: rest.Groups})
	}
	rest.Groups = nil
	return digestOf(rest, s.groupsSum, x.name, x.tenant)
}

func digestOf(parts ...any) string {
	h := sha256.New()
	for _, part := range parts {
		if err := json.NewEncoder(h).Encode(part); err != nil {
			return "" // an empty digest is never compared
		}
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}
