package slotsync

import (
	"maps"
	"slices"
	"time"

	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// How long a copy is left to other means before it costs a restart.
const (
	// settleTime lets slots that are created together share one restart.
	settleTime = 3 * time.Second
	// consumerTime is how long a consumer has to reach a copy that was created ahead of it. Most
	// consumers confirm their position every 10 s or more often.
	consumerTime = 20 * time.Second
	// retainTime is the same for a copy that serves already, by WAL that only wal_keep_size retains.
	retainTime = time.Minute
)

// progress is what a daemon remembers of one copy.
type progress struct {
	since time.Time // of the wait for the copy to be placed, or zero
	// goal is a position of the primary's slot, from a moment at which the catalog rows were protected.
	goal wal.LSN
	last wal.LSN // where the primary's slot began at the last check
}

// standbyView is everything on which a standby decides.
type standbyView struct {
	now       time.Time
	here      server
	primary   primary
	record    record
	progress  map[string]progress
	oldestWAL func() wal.LSN
	// refusesFeedback says that the operator has turned hot_standby_feedback off.
	refusesFeedback bool
}

// standbyPlan is what a standby should do next. The record is written first.
type standbyPlan struct {
	record   record
	progress map[string]progress

	drop    []string
	create  []slot
	advance []slot // to the position of these slots of the primary
	plant   []slot // from the primary's files, at the next start
	uproot  []string

	// lacks has the slots that a promotion would lose, each with its obstacle.
	lacks map[string]obstacle
	// awaitsFeedback says that the primary doesn't keep the catalog rows of a copy yet.
	awaitsFeedback bool
}

// obstacle is why a copy can't be made. Its text is the remedy.
type obstacle string

const (
	none       obstacle = ""
	nameTaken  obstacle = "a slot of that name was made on this server, and can't serve the consumer; drop it there"
	noRoom     obstacle = "raise max_replication_slots on this server, and restart it"
	lowLevel   obstacle = "set wal_level to logical on this server, and restart it"
	lowLimit   obstacle = "let the consumer catch up, or raise max_slot_wal_keep_size on this server"
	noFeedback obstacle = "set hot_standby_feedback to on there, and reload the server"
	noOwnSlot  obstacle = "this server needs a slot of its own on the primary: limit max_slot_wal_keep_size there, " +
		"leave room in max_replication_slots, and restart this server"
)

func (p standbyPlan) hasWork(was record) bool {
	return len(p.drop)+len(p.create)+len(p.advance)+len(p.plant)+len(p.uproot) > 0 || p.awaitsFeedback ||
		p.record.String() != was.String()
}

func planStandby(v standbyView) standbyPlan {
	p := standbyPlan{record: v.followPrimary(), progress: map[string]progress{}, lacks: map[string]obstacle{}}
	wanted := v.primary.slots
	if v.here.Delayed() { // it never takes over, and its copies would hold back the primary's vacuum
		wanted = nil
	}
	for _, name := range slices.Sorted(maps.Keys(p.record.Copies)) {
		if _, isWanted := find(wanted, name); !isWanted {
			p.remove(v, name)
		}
	}
	for _, theirs := range wanted {
		p.planSlot(v, theirs)
	}
	if p.record.Lacking = slices.Sorted(maps.Keys(p.lacks)); v.here.Delayed() {
		p.record.Lacking = p.record.Wanted
	}
	return p
}

// followPrimary returns the record with what the primary has now.
func (v standbyView) followPrimary() record {
	r, theirs := v.record.clone(), v.primary
	if r.Copies == nil {
		r.Copies = map[string]stage{}
	}
	for _, s := range v.here.slots {
		// No user can have made these on a standby. An earlier release has left them.
		leftOver := s.synced || s.isLogical() && !v.here.decodesAsStandby()
		_, isWanted := find(theirs.slots, s.name)
		switch {
		case r.Copies[s.name] != "" || slices.Contains(r.Own, s.name):
		case r.Former != nil && !slices.Contains(*r.Former, s.name):
		case r.Primary && slices.Contains(r.Doomed, s.name):
			r.Copies[s.name] = begun
		case r.Primary:
			r.Copies[s.name] = placed
			unknown := !isWanted && !slices.Contains(theirs.record.Known, s.name)
			if unknown && !s.invalid && !tableSync.MatchString(s.name) {
				r.addLoss(s.name, notCopied, v.now)
			}
		case leftOver && isWanted:
			r.Copies[s.name] = placed
		}
	}
	if r.Timeline != theirs.timeline && !v.here.decodesAsStandby() {
		for _, s := range v.here.slots { // the new primary has not kept rows for this server from the start
			if s.isLogical() && r.Copies[s.name] == proved {
				r.Copies[s.name] = placed
			}
		}
	}
	r.Primary, r.Own, r.Former, r.Doomed, r.Timeline = false, nil, nil, nil, theirs.timeline
	r.Wanted, r.Gated = listNames(theirs.slots), theirs.record.Gated
	r.Known, r.Watched = theirs.record.Known, theirs.record.Watched
	r.endLosses(theirs.slots, v.now)
	return r
}

// remove drops a copy, and forgets it once it is gone.
func (p *standbyPlan) remove(v standbyView, name string) {
	switch own, exists := find(v.here.slots, name); {
	case !exists:
		delete(p.record.Copies, name)
		return
	case own.synced: // a standby refuses to drop it
		p.uproot = append(p.uproot, name)
	default:
		p.drop = append(p.drop, name)
	}
	p.record.Copies[name] = begun
}

func (p *standbyPlan) planSlot(v standbyView, theirs slot) {
	name := theirs.name
	own, exists := find(v.here.slots, name)
	if exists && p.record.Copies[name] == "" {
		if !own.matches(theirs) || !v.reaches(own, theirs) && !v.hasWALFor(theirs) {
			p.lacks[name] = nameTaken
		}
		return
	}
	was := v.progress[name]
	is := progress{since: was.since, last: theirs.restart}
	if is.since.IsZero() {
		is.since = v.now
	}
	defer func() { p.progress[name] = is }()
	sameTimeline := v.record.Timeline == v.primary.timeline
	madeAgain := sameTimeline && theirs.restart < was.last && !v.reaches(own, theirs)
	staysPut := !own.isLogical() && !own.active && (own.holdsRows() || own.restart != 0 && theirs.restart == 0)
	// A copy that was never placed may have a position on a timeline that has ended before it.
	orphaned := !sameTimeline && p.record.Copies[name] == begun && own.isLogical()
	switch {
	case !exists:
		p.planNew(v, theirs, v.now.Sub(is.since))
		return
	case own.isLogical() && own.confirmed == 0 && own.active: // it is being created
		p.lacks[name] = none
		p.plantAfter(v, theirs, v.now.Sub(is.since), consumerTime)
		return
	case own.synced && own.matches(theirs):
		p.plantAfter(v, theirs, v.now.Sub(is.since), settleTime)
	case !own.matches(theirs) || madeAgain || orphaned || staysPut:
		p.remove(v, name)
		p.lacks[name], is.since, is.last = none, v.now, was.last
		return
	case own.position() < min(theirs.position(), v.here.at) && !own.active:
		p.advance = append(p.advance, theirs)
	}
	if p.record.Copies[name] == begun && !v.reaches(own, theirs) {
		p.awaitConsumer(v, theirs, v.now.Sub(is.since))
		return
	}
	if !own.synced {
		is.since = time.Time{}
	}
	is.goal = p.prove(v, own, theirs, was.goal)
}

// matches reports whether a copy is of the same kind as the primary's slot.
func (s slot) matches(theirs slot) bool {
	reserves := s.restart != 0 || theirs.restart == 0 // or it can't be advanced
	return !s.invalid && reserves && s.decodes == theirs.decodes && s.twoPhase == theirs.twoPhase
}

// holdsRows reports whether a physical slot has the feedback of a consumer, which is gone from here.
func (s slot) holdsRows() bool { return s.xmin != 0 || s.catalogXmin != 0 }

// reaches reports whether a slot here retains all that the consumer has yet to confirm.
func (v standbyView) reaches(own, theirs slot) bool {
	if theirs.isLogical() {
		return own.confirmed != 0 && own.confirmed <= min(theirs.confirmed, v.here.at)
	}
	return theirs.restart == 0 || own.restart/v.here.segment <= theirs.restart/v.here.segment
}

func (v standbyView) hasWALFor(theirs slot) bool {
	return !theirs.isLogical() && v.oldestWAL() <= theirs.restart
}

func (p *standbyPlan) planNew(v standbyView, theirs slot, waited time.Duration) {
	delete(p.record.Copies, theirs.name)
	free := int(number(v.here.Settings["max_replication_slots"])) - len(v.here.Slots)
	for name := range p.lacks {
		if _, exists := find(v.here.slots, name); !exists && p.record.Copies[name] != "" {
			free--
		}
	}
	why := v.findObstacle(theirs)
	if free <= 0 {
		why = noRoom
	}
	if p.lacks[theirs.name] = why; why != none {
		return
	}
	p.record.Copies[theirs.name] = begun
	if theirs.isLogical() && !v.here.decodesAsStandby() {
		p.plantAfter(v, theirs, waited, settleTime)
		return
	}
	p.create = append(p.create, theirs)
}

func (v standbyView) findObstacle(theirs slot) obstacle {
	switch limit := v.here.limit(); {
	case limit != 0 && theirs.restart != 0 && v.primary.at > theirs.restart+limit:
		return lowLimit
	case !theirs.isLogical():
	case !v.here.Decodes() && v.here.major < 19: // the server would not start with the copy
		return lowLevel
	case v.here.decodesAsStandby():
	case v.refusesFeedback:
		return noFeedback
	case v.here.Settings["primary_slot_name"] == "":
		return noOwnSlot
	}
	return none
}

// awaitConsumer handles a copy that begins after the consumer's position.
func (p *standbyPlan) awaitConsumer(v standbyView, theirs slot, waited time.Duration) {
	if v.hasWALFor(theirs) {
		p.plantAfter(v, theirs, waited, retainTime)
		return
	}
	p.lacks[theirs.name] = v.findObstacle(theirs)
	p.plantAfter(v, theirs, waited, consumerTime)
}

func (p *standbyPlan) plantAfter(v standbyView, theirs slot, waited, patience time.Duration) {
	if waited >= patience && v.findObstacle(theirs) == none {
		p.plant = append(p.plant, theirs)
	}
}

// prove decides whether a placed copy has the catalog rows that it needs, and returns its next goal.
//
// The primary's slot protects those rows only for the changes after its own position. So the copy
// must reach a position that this slot had while the feedback was already in force.
//
// The primary never lowers the horizon of a standby's feedback. A copy that is older than that horizon
// is protected only while it is at the position of the primary's slot.
func (p *standbyPlan) prove(v standbyView, own, theirs slot, goal wal.LSN) wal.LSN {
	name, kept := own.name, v.primary.keepsRowsFrom
	caughtUp := own.confirmed >= theirs.confirmed
	protected := v.here.decodesAsStandby() || kept != 0 && (caughtUp || int32(own.catalogXmin-kept) >= 0)
	if goal == 0 || v.record.Timeline != v.primary.timeline {
		goal = theirs.confirmed
	}
	switch {
	case !own.isLogical() || own.synced:
		p.record.Copies[name] = proved
		return 0
	case protected && (p.record.Copies[name] == proved || own.confirmed >= goal):
		p.record.Copies[name] = proved
		return goal // a check writes no record, so the task must come to the same result
	case !protected:
		p.awaitsFeedback, goal = true, 0
	}
	p.record.Copies[name], p.lacks[name] = placed, v.findObstacle(theirs)
	return goal
}

// planPromotion returns the record of a standby that is about to become the primary. With
// handedOver, the previous primary has shut down in order.
func planPromotion(was record, here server, handedOver bool, now time.Time) record {
	if was.Primary { // it has only restarted, and has all of its WAL
		was.Former = nil
		return was
	}
	r := record{Born: was.Born, Primary: true, Known: slices.Clone(was.Known), Losses: slices.Clone(was.Losses)}
	r.Watched, r.Promoted = map[string]watch{}, now.UTC().Truncate(time.Second)
	r.addKnown(was.Wanted)
	var kept []string
	for _, s := range here.slots {
		serves := slices.Contains(was.Wanted, s.name) && !slices.Contains(was.Lacking, s.name) && !s.invalid
		switch {
		case was.Timeline == "": // it has followed nobody, so it may be a primary that has only restarted
		case !serves && was.Copies[s.name] == "":
			r.Own = append(r.Own, s.name)
		case !serves || s.confirmed > here.at:
			r.Doomed = append(r.Doomed, s.name)
		case s.isLogical():
			w, earlier := was.Watched[s.name]
			if !earlier {
				w = watch{Fork: here.at, Exact: true}
			}
			w.Confirmed, w.Exact = s.confirmed, w.Exact && (handedOver || was.Gated)
			r.Watched[s.name] = w
			fallthrough
		default:
			kept = append(kept, s.name)
		}
	}
	for _, name := range was.Wanted {
		if !slices.Contains(kept, name) {
			r.addLoss(name, notCopied, now)
		}
	}
	return r
}

// planRewound returns the record of a server whose slots a rewind has removed, and the copies that
// its next start should make. The view has the slots from before the rewind.
func planRewound(v standbyView) (r record, plant []slot) {
	r = v.followPrimary()
	r.Copies, r.Lacking = map[string]stage{}, r.Wanted
	for _, theirs := range v.primary.slots {
		if why := v.findObstacle(theirs); (why == none || why == noOwnSlot) && !v.here.Delayed() {
			r.Copies[theirs.name], plant = begun, append(plant, theirs)
		}
	}
	return r, plant
}
