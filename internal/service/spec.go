// Package service has the words for what moves with a group's addresses: the [Spec] of an item, the
// [Item] that starts, stops and observes it, and the [Report] on a group's list.
//
// It does nothing itself. The packages unit, mount and agent implement items, and the daemon's
// runner calls them in order.
package service

import (
	"maps"
	"time"
)

// Kind says what an item is. The values are stored in the run directory, and shown in the status.
type Kind string

// The kinds of items.
const (
	KindUnit  Kind = "unit"
	KindMount Kind = "mount"
	KindAgent Kind = "agent"
	// KindAddresses marks the place of the group's database, hooks and addresses. It has no [Item].
	KindAddresses Kind = "addresses"
)

// Spec is everything that is needed to run one item. It is stored in the run directory, so that a
// later process can stop an item which its file no longer lists.
type Spec struct {
	Kind Kind `json:"kind"`
	// Name is a unit's full name, a mount's path, or the name of an agent's instance. It is unique
	// among the items of a group.
	Name   string `json:"name,omitempty"`
	Mount  Mount  `json:"mount,omitzero"`
	Agent  Agent  `json:"agent,omitzero"`
	Timing Timing `json:"timing,omitzero"`
	// Own are the item's own time-outs, as of its last look. See [Spec.Limits].
	Own Limits `json:"own,omitzero"`
}

// Mount is a file system.
type Mount struct {
	Device  string `json:"device"`
	Type    string `json:"type,omitempty"`
	Options string `json:"options,omitempty"` // as for mount -o
}

// Agent is an OCF resource agent with its parameters, which may be secret.
type Agent struct {
	Provider string            `json:"provider"`
	Type     string            `json:"type"`
	Options  map[string]string `json:"options,omitempty"`
}

// Timing is how an item is watched. All durations are positive.
type Timing struct {
	Start    time.Duration `json:"start"` // limits Item.Start
	Stop     time.Duration `json:"stop"`  // limits Item.Stop
	Inspect  time.Duration `json:"look"`  // limits Item.Inspect
	Interval time.Duration `json:"interval"`
	Restarts int           `json:"restarts"` // within RestartWindow; one more failure hands the group over
	// These say that the file sets no time-out for a unit, so its own counts if that is longer.
	ExtendStart bool `json:"extend_start,omitempty"`
	ExtendStop  bool `json:"extend_stop,omitempty"`
}

// RestartWindow is how long a restart is counted.
const RestartWindow = 10 * time.Minute

// Same reports whether two specs differ in nothing but their timing.
func (s Spec) Same(other Spec) bool {
	a, b := s.Agent, other.Agent
	return s.Kind == other.Kind && s.Name == other.Name && s.Mount == other.Mount &&
		a.Provider == b.Provider && a.Type == b.Type && maps.Equal(a.Options, b.Options)
}

// List is a group's items from the top. Unless it is empty, exactly one of them has [KindAddresses].
type List []Spec

// StartTime is how long it may take to start all items, with a look before and after each.
func (l List) StartTime() (sum time.Duration) {
	for _, s := range l {
		sum += s.Limits().Start + 2*s.Timing.Inspect
	}
	return sum
}

// StopTime is how long it may take to stop all items, and to see each of them stopped.
func (l List) StopTime() (sum time.Duration) {
	for _, s := range l {
		sum += s.Limits().Stop + s.Timing.Inspect
	}
	return sum
}
