package slotsync

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
)

// recordFile is in the data directory. The standbys read the primary's.
const recordFile = "solevip.slots"

// record is what a server's slots don't show by themselves. It changes when a slot comes or goes,
// and not when a consumer advances.
type record struct {
	// Born tells this server's record from one that a backup or a rewind has copied.
	Born string `json:"born"`
	// Primary says that the server has not followed another since it was the primary. All of its slots
	// are then the cluster's, except for Own.
	Primary bool `json:"primary,omitempty"`
	// Own lists the slots that users made on this server before its promotion. They stay here.
	Own []string `json:"own,omitempty"`
	// Former lists the slots with which such a server has started as a standby. It is nil until then.
	Former *[]string `json:"former,omitempty"`

	// Copies lists a standby's slots that solevip may advance and drop. A name is listed before its
	// slot is created.
	Copies map[string]stage `json:"copies,omitempty"`
	// Wanted lists the slots that the primary had on Timeline. A promotion loses those in Lacking.
	Wanted   []string `json:"wanted,omitempty"`
	Lacking  []string `json:"lacking,omitempty"`
	Timeline string   `json:"timeline,omitempty"`
	// Gated says that the primary's logical consumers got only what the standby had.
	Gated bool `json:"gated,omitempty"`

	// Known lists the slots that a new primary has heard of, with the newest last.
	Known []string `json:"known,omitempty"`
	// Watched has the logical slots whose consumers have not returned since a promotion.
	Watched  map[string]watch `json:"watched,omitempty"`
	Promoted time.Time        `json:"promoted,omitzero"`
	// Doomed lists the slots that no consumer may use, until they are dropped.
	Doomed []string `json:"doomed,omitempty"`
	Losses []loss   `json:"losses,omitempty"`
}

// stage says how much is proved of a copy.
type stage string

const (
	// begun means that the copy may be missing, or ahead of the consumer.
	begun stage = "begun"
	// placed means that the consumer has confirmed the copy's position.
	placed stage = "placed"
	// proved means that the copy also has the catalog rows that it needs.
	proved stage = "proved"
)

// loss is the subject of an alert.
type loss struct {
	Slot  string    `json:"slot"`
	Cause cause     `json:"cause"`
	At    time.Time `json:"at"`
}

type cause string

const (
	notCopied cause = "not-copied"
	diverged  cause = "diverged"
	// unchecked leaves the slot in place.
	unchecked cause = "unchecked"
)

func (r record) clone() record {
	r.Own, r.Known, r.Doomed = slices.Clone(r.Own), slices.Clone(r.Known), slices.Clone(r.Doomed)
	r.Copies, r.Watched, r.Losses = maps.Clone(r.Copies), maps.Clone(r.Watched), slices.Clone(r.Losses)
	return r
}

func (r record) String() string {
	text, _ := json.Marshal(r) // nothing in it can fail
	return string(text)
}

func (r *record) addLoss(name string, why cause, now time.Time) {
	r.Losses = slices.DeleteFunc(r.Losses, func(l loss) bool { return l.Slot == name })
	r.Losses = append(r.Losses, loss{name, why, now.UTC().Truncate(time.Second)})
}

// How long an alert lasts, unless the slot is created again.
const (
	lossTime      = 24 * time.Hour
	uncheckedTime = time.Hour
)

// endLosses takes the slots that the primary has now.
func (r *record) endLosses(slots []slot, now time.Time) {
	r.Losses = slices.DeleteFunc(r.Losses, func(l loss) bool {
		_, exists := find(slots, l.Slot)
		if l.Cause == unchecked {
			return !exists || now.Sub(l.At) > uncheckedTime
		}
		return exists && !slices.Contains(r.Doomed, l.Slot) || now.Sub(l.At) > lossTime
	})
}

// mostKnown bounds [record.Known].
const mostKnown = 200

func (r *record) addKnown(names []string) {
	r.Known = append(slices.DeleteFunc(r.Known, func(n string) bool { return slices.Contains(names, n) }), names...)
	r.Known = r.Known[max(0, len(r.Known)-mostKnown):]
}

// readRecord returns an empty record if the data have none of their own.
func readRecord(dir datadir.Dir) (r record) {
	born, _ := local.Born(dir.Path(datadir.ControlFile))
	if text, err := dir.Read(recordFile); err != nil || json.Unmarshal(text, &r) != nil || r.Born != born {
		return record{Born: born}
	}
	return r
}

func writeRecord(dir datadir.Dir, was, now record) error {
	if now.String() == was.String() {
		return nil
	}
	return dir.Write(recordFile, now.String())
}
