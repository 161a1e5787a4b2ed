// Package rundir owns the names and formats of the daemon's files in its run directory. They carry
// state to scripts, and to the next process of the same boot. The package does not decide what that
// process may inherit.
//
// No file here has to survive a reboot, so none is synced to the disk as package durable would do.
package rundir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/daemon/notify"
)

// Group is a group's file. Scripts read the epoch from it, and the next process of this boot reads
// what it may keep up.
type Group struct {
	Group    string       `json:"group"`
	Epoch    uint64       `json:"epoch"`
	Holder   string       `json:"holder"`   // node; "" when nobody holds it
	Up       bool         `json:"up"`       // the addresses are up on this node
	Keep     bool         `json:"keep"`     // and a later process of this boot may keep them up (claim.View.Keeps)
	Deadline string       `json:"deadline"` // of this node's lease, by the wall clock; "" when it has none
	Clock    int64        `json:"clock_ns"` // the same by the node's own clock, in ns
	Boot     arbiter.Boot `json:"boot"`     // of this node
	// Addresses are those that are up, as the ledger spells them. Ledger is the ledger's version.
	Addresses string `json:"addresses,omitempty"`
	Ledger    int    `json:"ledger,omitempty"`
	// Left is for a next process whose configuration lacks the group. It is nil if there is nothing
	// to release.
	Left *Leftover `json:"left,omitempty"`
	// UnfencedPrimary says that the holder's server is a managed primary, replaceable without a fence.
	UnfencedPrimary bool `json:"unfenced_primary,omitempty"`
	// RecordsStarts is false in the file of a release that writes no [Started].
	RecordsStarts bool `json:"records_starts,omitempty"`
}

// Leftover is what the next process of this boot needs to release a group.
type Leftover struct {
	Protection arbiter.Protection `json:"protection"`
	Demote     hook.Hook          `json:"demote"`
	// Addresses are set for a group with a database. Its server belongs to whichever group has them
	// now.
	Addresses string `json:"addresses,omitempty"`
}

// Keeps reports whether a later process of the boot may still keep the group up. A group without a
// lease has no deadline here.
func (f Group) Keeps(boot arbiter.Boot, now time.Duration) bool {
	return f.Keep && f.Boot == boot && f.Holder == boot.Node && (f.Clock == 0 || now < time.Duration(f.Clock))
}

// Covers reports whether a newer file need not be written. That is so if both are equal, or if only
// the deadline is later and f's own lasts beyond until.
func (f Group) Covers(newer Group, until time.Duration) bool {
	if time.Duration(f.Clock) > until && newer.Clock > f.Clock {
		f.Clock = newer.Clock
	}
	if f.Left != nil && newer.Left != nil {
		f.Left = newer.Left // it follows from the configuration
	}
	return f == newer
}

// ReadGroup reads the file of one group.
func ReadGroup(runDir, group string) (Group, error) { return readGroup(groupPath(runDir, group)) }

// Groups returns all group files that can be read.
func Groups(runDir string) (all []Group) {
	paths, _ := filepath.Glob(groupPath(runDir, "*"))
	for _, path := range paths {
		if f, err := readGroup(path); err == nil {
			all = append(all, f)
		}
	}
	return all
}

func readGroup(path string) (f Group, err error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return f, err
	}
	if err := json.Unmarshal(b, &f); err != nil {
		return f, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

func groupPath(runDir, group string) string {
	return filepath.Join(runDir, "groups", group+".json")
}

// ReloadState is what a process that exits on purpose leaves for its successor, besides the group
// files. A killed process leaves none.
type ReloadState struct {
	Boot   arbiter.Boot                `json:"boot"`
	Clock  int64                       `json:"clock_ns"` // when it left, by the node's own clock
	Groups map[string]GroupReloadState `json:"groups"`
}

// GroupReloadState is one group's part of a [ReloadState].
type GroupReloadState struct {
	Down     bool      `json:"down"` // nothing of it is up, and its service is demoted
	Notified api.Group `json:"told"` // the state in the last notification
}

func reloadStatePath(runDir string) string { return filepath.Join(runDir, "left.json") }

// preparedPath is where a reload state waits, because it is not true until the process exits.
// Renaming it then needs no free space.
func preparedPath(runDir string) string { return reloadStatePath(runDir) + ".prepared" }

// ReadReloadState returns the reload state that a process of this boot wrote within the last ttl,
// or nil.
func ReadReloadState(runDir string, boot arbiter.Boot, now, ttl time.Duration) (*ReloadState, error) {
	if runDir == "" {
		return nil, nil
	}
	h := &ReloadState{}
	b, err := os.ReadFile(reloadStatePath(runDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(b, h)
	}
	if err != nil || h.Boot != boot || now > time.Duration(h.Clock)+ttl {
		return nil, err
	}
	return h, nil
}

// Commit puts the prepared reload state in force. A process that had no time to prepare one writes
// h instead.
func (h ReloadState) Commit(runDir string, prepared bool) error {
	if prepared {
		return os.Rename(preparedPath(runDir), reloadStatePath(runDir))
	}
	return writeFile(reloadStatePath(runDir), h)
}

// RemoveReloadState deletes the reload state that is in force.
func RemoveReloadState(runDir string) error { return os.Remove(reloadStatePath(runDir)) }

// DiscardPrepared deletes a prepared reload state. A failure is harmless, as nothing reads that
// file.
func DiscardPrepared(runDir string) { _ = os.Remove(preparedPath(runDir)) }

func incidentsPath(runDir string) string { return filepath.Join(runDir, "incidents.json") }

// ReadIncidents returns the open incidents of these groups that a former process has notified. If
// the file can't be read, an incident is merely sent again.
func ReadIncidents(runDir string, groups []string) map[string]notify.Incident {
	var all map[string]notify.Incident
	if runDir == "" {
		return nil
	}
	if b, err := os.ReadFile(incidentsPath(runDir)); err != nil || json.Unmarshal(b, &all) != nil {
		return nil
	}
	open := map[string]notify.Incident{}
	for _, name := range groups {
		if incident, is := all[name]; is {
			open[name] = incident
		}
	}
	return open
}

func outagesPath(runDir string) string { return filepath.Join(runDir, "outages.json") }

// ReadOutages returns the outages that a former process was timing. If the file can't be read, the
// result is zero, and the history says "at least".
func ReadOutages[T any](runDir string) (ongoing T) {
	var read T
	if b, err := os.ReadFile(outagesPath(runDir)); runDir != "" && err == nil && json.Unmarshal(b, &read) == nil {
		return read
	}
	return ongoing
}

// Marker is a small file about a group's database. Without a run directory it never exists, and
// writing it does nothing.
type Marker struct{ path string }

// Detached marks a detached database, for a daemon that starts without a quorum.
func Detached(runDir, group string) Marker { return marker(runDir, group+".detached") }

// Missed is where release 0.5.0 keeps the result of database.Keeper.Missed while the ledger is sealed.
func Missed(runDir, group string) Marker { return marker(runDir, group+".missed") }

// Wait carries the result of database.Keeper.Wait to the next process.
func Wait(runDir, group string) Marker { return marker(runDir, group+".wait") }

// Return carries the result of database.Keeper.SavedClients to the next process.
func Return(runDir, group string) Marker { return marker(runDir, group+".return") }

// Drain names the start of user space in which a drain's command runs.
func Drain(runDir string) Marker { return marker(runDir, "drain.userspace") }

func marker(runDir, name string) Marker {
	if runDir == "" {
		return Marker{}
	}
	return Marker{filepath.Join(runDir, name)}
}

// Exists reports whether the marker is set.
func (m Marker) Exists() bool {
	_, err := os.Stat(m.path)
	return err == nil
}

// Read returns the marker's text, and whether it could be read.
func (m Marker) Read() (text string, ok bool) {
	b, err := os.ReadFile(m.path)
	return string(b), err == nil
}

// Write sets the marker.
func (m Marker) Write(text string) error {
	if m.path == "" {
		return nil
	}
	return os.WriteFile(m.path, []byte(text), 0o600)
}

// Remove deletes the marker, if it is set.
func (m Marker) Remove() error {
	if err := os.Remove(m.path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
