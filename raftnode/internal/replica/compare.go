package replica

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// Contradiction returns the index of the first entry in an append that conflicts with the local
// log, or 0. An entry conflicts if the local one differs, and is applied or from the same term.
// Both are impossible unless a voter lost data: an applied entry was agreed, and the only leader of
// a term writes each entry once.
func Contradiction(logs raft.LogStore, applied uint64, req *raft.AppendEntriesRequest) (index uint64) {
	var prev raft.Log
	if req.PrevLogEntry > 0 && (logs.GetLog(req.PrevLogEntry, &prev) != nil || prev.Term != req.PrevLogTerm) {
		// Raft refuses this append, and the leader goes back to the first entry that differs.
		return 0
	}
	for _, e := range req.Entries {
		var l raft.Log
		switch {
		case logs.GetLog(e.Index, &l) != nil:
			return 0 // the entry is new
		case entryDigest(&l) == entryDigest(e):
		case l.Term == e.Term || e.Index <= applied:
			return e.Index
		default:
			return 0 // it replaces one that was never agreed
		}
	}
	return 0
}

// entryDigest returns the digest of an entry, without the marks that it carries.
func entryDigest(l *raft.Log) string {
	h := sha256.New()
	fmt.Fprintln(h, l.Index, l.Term, l.Type, l.AppendedAt.UnixNano())
	h.Write(l.Data)
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// Build identifies the running program. Only nodes of the same build compare digests, because
// another release may encode a record differently. The first page of a Go binary contains the
// toolchain's digest of its content, so it distinguishes even builds with the same version.
var Build = sync.OnceValue(func() string {
	f, err := os.Open("/proc/self/exe") // this is the running program, even if its file was replaced
	if err != nil {
		return ""
	}
	defer f.Close()
	page := make([]byte, 4096)
	if _, err := io.ReadFull(f, page); err != nil {
		return ""
	}
	sum := sha256.Sum256(page)
	return hex.EncodeToString(sum[:8])
})

// comparison is the result of comparing the replicas after one entry.
type comparison struct {
	index    uint64
	outvoted bool     // a majority has the same record, and this node has another
	split    []string // the nodes that differ from this one, if no record has a majority
}

// compare checks this node's digests against those of other voters. It uses the newest index for
// which all of them have a digest.
func compare(mine map[uint64]string, others map[string]map[uint64]string, voters int) comparison {
	for _, index := range slices.Backward(slices.Sorted(maps.Keys(mine))) {
		if slices.ContainsFunc(slices.Collect(maps.Values(others)), func(sums map[uint64]string) bool { return sums[index] == "" }) {
			continue
		}
		v, count := comparison{index: index}, map[string]int{mine[index]: 1}
		for name, sums := range others {
			if count[sums[index]]++; sums[index] != mine[index] {
				v.split = append(v.split, name)
			}
		}
		for sum, n := range count {
			if n > voters/2 {
				v.outvoted, v.split = sum != mine[index], nil
			}
		}
		slices.Sort(v.split)
		return v
	}
	return comparison{}
}
