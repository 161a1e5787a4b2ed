package raftnode

import "github.com/hashicorp/raft"

// entryCache is Raft's cache of the newest entries, with copies of them. The leader's own entry is a
// field of the future that gets the outcomes. To keep it would keep every record that it made, and
// each collection of garbage would have to go through those.
type entryCache struct{ *raft.LogCache }

func newEntryCache(disk raft.LogStore) (entryCache, error) {
	c, err := raft.NewLogCache(logCache, disk)
	return entryCache{c}, err
}

// StoreLogs implements raft.LogStore.
func (c entryCache) StoreLogs(entries []*raft.Log) error {
	copies := make([]*raft.Log, len(entries))
	for i, e := range entries {
		copies[i] = new(*e)
	}
	return c.LogCache.StoreLogs(copies)
}
