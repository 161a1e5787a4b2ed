package slotsync

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database/postgresql/internal/slots"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// watch is the wait for a logical consumer after a promotion. The previous primary may have sent it
// commits that the standby never received. It would then ask for a position after the fork, and skip
// the new primary's commits up to there.
type watch struct {
	Fork      wal.LSN `json:"fork"`
	Confirmed wal.LSN `json:"confirmed"` // the slot's position at the promotion
	// Exact says that no consumer is expected to have such commits.
	Exact bool `json:"exact,omitempty"`
}

var startCommand = regexp.MustCompile(`(?is)^\s*START_REPLICATION\s+SLOT\s+\S+\s+LOGICAL\s+([0-9A-F]+/[0-9A-F]+)`)

// judge says whether the consumer has returned, and whether that needs an alert.
func (w watch) judge(s slot) (returned bool, alert cause) {
	var from wal.LSN
	command := startCommand.FindStringSubmatch(s.command)
	if command != nil {
		from, _ = wal.ParseLSN(command[1])
	}
	switch {
	case from > w.Fork:
		return true, diverged
	case from != 0 || strings.Contains(s.command, "publication_names"): // a subscriber without one has applied nothing
		return true, ""
	case command == nil && s.confirmed == w.Confirmed:
		return false, ""
	case w.Exact:
		return true, ""
	}
	return true, unchecked
}

// primaryPlan is what a primary should do next. The record is written first.
type primaryPlan struct {
	record record
	shared []slot
	// gate is the value that synchronized_standby_slots should have.
	gate string
	// flag lists the slots that the gate doesn't hold yet.
	flag []slot
}

const gateSetting = "synchronized_standby_slots"

func planPrimary(was record, here server, now time.Time) primaryPlan {
	r := planPromotion(was, here, true, now).clone() // an operator may have promoted the server
	if len(was.Copies) == 0 && !was.Primary {        // or solevip has not seen it as a standby
		r.Own = nil
	}
	isGone := func(name string) bool { _, exists := find(here.slots, name); return !exists }
	r.Own, r.Doomed = slices.DeleteFunc(r.Own, isGone), slices.DeleteFunc(r.Doomed, isGone)
	for _, name := range slices.Sorted(maps.Keys(r.Watched)) {
		s, exists := find(here.slots, name)
		returned, alert := r.Watched[name].judge(s)
		if returned || !exists {
			delete(r.Watched, name)
		}
		if alert != "" && exists {
			r.addLoss(name, alert, now)
		}
		if alert == diverged {
			r.Doomed = append(r.Doomed, name)
		}
	}
	p := primaryPlan{shared: selectShared(here.slots, r)}
	r.endLosses(p.shared, now)
	logical := slices.DeleteFunc(slices.Clone(p.shared), func(s slot) bool { return !s.isLogical() })
	_, hasGate := here.Settings[gateSetting]
	for _, s := range logical {
		// The flag costs a connected consumer its connection, so its position is checked first.
		if _, watched := r.Watched[s.name]; hasGate && !s.failover && !(watched && s.active) {
			p.flag = append(p.flag, s)
		}
	}
	p.gate = chooseGate(here, hasGate && len(logical) > 0)
	allFlagged := !slices.ContainsFunc(logical, func(s slot) bool { return !s.failover })
	r.Gated = strings.HasPrefix(p.gate, slots.Prefix) && p.gate == here.Settings[gateSetting] && allFlagged
	p.record = r
	return p
}

// chooseGate makes logical consumers wait for the synchronous standby for as long as commits do. An
// operator's own list stays.
func chooseGate(here server, needed bool) string {
	now := here.Settings[gateSetting]
	if now != "" && !strings.HasPrefix(now, slots.Prefix) {
		return now
	}
	if !needed || here.Awaited() == nil {
		return ""
	}
	for _, r := range here.Replicas {
		if !slices.Contains(here.Awaited(), r["name"]) {
			continue
		}
		for _, s := range here.Slots {
			if s["pid"] == r["pid"] && strings.HasPrefix(s["name"], slots.Prefix) {
				return s["name"]
			}
		}
		return "" // that standby has no slot
	}
	return now // it is reconnecting
}

func (p primaryPlan) hasWork(was record, here server) bool {
	return len(p.flag)+len(p.record.Doomed)+len(p.record.Watched) > 0 || p.gate != here.Settings[gateSetting] ||
		p.record.String() != was.String()
}
