package clientlist

import (
	"encoding/json"
	"maps"
	"os"
	"slices"
	"time"
)

// A failover can be blocked until an operator corrects the configuration and reloads. The dead
// holder can't send its list again then, so the copy of a silent member is kept in a file.

// silentTime is how long a member with connections has sent nothing when its copy is saved.
const silentTime = 2 * scanInterval

// save rewrites the file when the number of such connections has changed.
func (k *Keeper) save() {
	silent, changed := k.silentCopies()
	if !changed || k.o.File == "" {
		return
	}
	text, err := json.Marshal(silent)
	switch {
	case len(silent) == 0:
		err = os.Remove(k.o.File)
	case err == nil:
		err = os.WriteFile(k.o.File, text, 0o600)
	}
	if err != nil {
		k.o.Log.Debug("the lists of connections were not saved", "error", err)
	}
}

func (k *Keeper) silentCopies() (silent map[string][]Connection, changed bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	lists, size := map[string]*copiedList{}, 0
	for node, list := range k.copies {
		if list.size > 0 && time.Since(list.heard) > silentTime {
			lists[node], size = list, size+list.size
		}
	}
	if size == k.saved {
		return nil, false
	}
	silent, k.saved = map[string][]Connection{}, size
	for node, list := range lists {
		for _, set := range list.byVIP {
			silent[node] = slices.AppendSeq(silent[node], maps.Keys(set))
		}
	}
	return silent, true
}

// load ignores a file that is missing or incomplete.
func (k *Keeper) load() {
	var silent map[string][]Connection
	if text, err := os.ReadFile(k.o.File); err != nil || json.Unmarshal(text, &silent) != nil {
		return
	}
	for node, all := range silent {
		k.saved += len(all)
		list := k.beginSession(node, func() {})
		for _, c := range k.protected(all) {
			list.add(c)
		}
	}
}
