package relaysync

import (
	"encoding/json"
	"slices"
	"time"
)

// oneStep is the longest time between two statements of one step of db init.
const oneStep = 10 * time.Second

// PersistedByInit reports whether MySQL's mysqld-auto.cnf has the value from db init. That persisted
// in one step: replica_net_timeout if needed, then the value, then the closing variables. The times
// in the file tell this from an operator's SET PERSIST before or after.
func PersistedByInit(file []byte, closing []string) bool {
	all := map[string]persisted{}
	collect(file, all, 3)
	own, first := all[Variable].at(), all["replica_net_timeout"].at()
	return all[Variable].Value == "1" && slices.ContainsFunc(closing, func(name string) bool {
		last := all[name].at()
		beforeInit := own.Before(first) && first.Before(last)
		return own.Before(last) && last.Sub(own) < oneStep && !beforeInit
	})
}

type persisted struct {
	Value    string
	Metadata struct{ Timestamp int64 }
}

func (p persisted) at() time.Time { return time.UnixMicro(p.Metadata.Timestamp) }

// collect finds the variables in all sections, whose names and depth differ between versions.
func collect(text []byte, into map[string]persisted, depth int) {
	var section map[string]json.RawMessage
	if depth == 0 || json.Unmarshal(text, &section) != nil {
		return
	}
	for name, entry := range section {
		var p persisted
		if json.Unmarshal(entry, &p) == nil && p.Metadata.Timestamp != 0 {
			into[name] = p
		} else {
			collect(entry, into, depth-1)
		}
	}
}
