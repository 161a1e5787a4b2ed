package claim

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// Watchdog decides about the node's hardware watchdog, which resets the machine unless it is fed. It
// is armed from a permit until nothing of any group is left up, and fed only while the lease covers
// it. Its machine is therefore reset by covered + W, W being its timeout, however badly the daemon or
// the kernel hang:
//
//   - a feed is decided at c <= covered - W, when the feed before it was done; and
//   - one that is decided and then held up reaches the device within W of the feed before, or a reset does.
//
// The zero value is useless; see [NewWatchdog].
type Watchdog struct {
	ttl     time.Duration
	timeout time.Duration // asked for, until the device says how long it really is
	now     time.Duration

	need    Need
	covered time.Duration // the deadline of the lease, by beats or by promises

	device  Device // useless while it is not open
	open    bool
	busy    bool // a call is under way
	closing bool // and it stops the device
	failing bool // the last feed, or stop, did not succeed
	fedAt   time.Duration
	retryAt time.Duration
	trouble string
	reason  reason
}

// Device is a watchdog that was opened.
type Device struct {
	Name    string
	Timeout time.Duration // as the driver read it back
	Hard    bool          // see arbiter.Watchdog
	Stops   bool          // it can be stopped without resetting the machine
}

// Need is what the groups of a node, and its [Session], ask of the watchdog.
type Need struct {
	Permit bool   // some group has a permit
	Grip   bool   // something of some group may be up
	Hung   string // a group that doesn't come down: only a reset will help
	Untold bool   // the ledger knows of no watchdog here, and no word of one can still come
	Ending bool   // the daemon ends: nothing gets a permit from now on
}

// Opened is the end of an [OpenWatchdog].
type Opened struct {
	Device Device
	Err    error
}

// Fed is the end of a [FeedWatchdog].
type Fed struct{ Err error }

// Closed is the end of a [CloseWatchdog].
type Closed struct{ Err error }

func (Need) event()   {}
func (Opened) event() {}
func (Fed) event()    {}
func (Closed) event() {}

// OpenWatchdog arms the device, FeedWatchdog begins its time anew, and CloseWatchdog stops it. One of
// them is under way at a time, and each is answered.
type (
	OpenWatchdog  struct{}
	FeedWatchdog  struct{}
	CloseWatchdog struct{}
)

func (OpenWatchdog) action()  {}
func (FeedWatchdog) action()  {}
func (CloseWatchdog) action() {}

func (OpenWatchdog) String() string  { return "arm the watchdog" }
func (FeedWatchdog) String() string  { return "feed the watchdog" }
func (CloseWatchdog) String() string { return "stop the watchdog" }

// NewWatchdog is a device that was not opened yet. Covered is the deadline of what an earlier process
// of this boot holds, or 0.
func NewWatchdog(ttl, timeout, covered time.Duration) *Watchdog {
	return &Watchdog{ttl: ttl, timeout: timeout, covered: covered, need: Need{Untold: true}}
}

// Step takes a [Need], [Renewed], [Promised], [Opened], [Fed], [Closed] or [Ticked] and returns what
// to do.
func (w *Watchdog) Step(now time.Duration, e Event) []Action {
	w.now = now
	switch e := e.(type) {
	case Need:
		w.need = e
	case Renewed:
		w.covered = max(w.covered, e.Sent+w.ttl)
	case Promised:
		w.covered = e.extend(now, w.covered, w.ttl, 0)
	case Opened:
		w.opened(e)
	case Fed:
		w.busy = false
		w.failing = e.Err != nil
		w.after(e.Err)
	case Closed:
		w.busy, w.closing, w.open = false, false, e.Err != nil
		w.failing = e.Err != nil // it may be stopped: it is told of again when it was fed
		w.after(e.Err)
	}
	a, why := w.decide(now)
	w.reason = why
	if a == nil {
		return nil
	}
	_, w.closing = a.(CloseWatchdog)
	w.busy = true
	return []Action{a}
}

// devicePause is how long a device is left alone that could not be opened.
const devicePause = 5 * time.Second

func (w *Watchdog) opened(e Opened) {
	w.busy, w.open = false, e.Err == nil
	w.after(e.Err)
	if e.Err != nil {
		w.retryAt = w.now + devicePause
		return
	}
	w.device, w.timeout, w.failing = e.Device, e.Device.Timeout, false
}

func (w *Watchdog) after(err error) {
	if err != nil {
		w.trouble, w.retryAt = err.Error(), w.now+retryPause
		return
	}
	w.trouble, w.fedAt = "", w.now
}

// decide is the order: what is needed no more is stopped first, then it is fed, then armed.
func (w *Watchdog) decide(now time.Duration) (Action, reason) {
	waits := w.busy || now < w.retryAt
	switch {
	case w.closing || w.open && w.mayStop() && waits:
		return nil, because(problem.ReasonWatchdogIdle, "stopping")
	case w.open && w.mayStop():
		return CloseWatchdog{}, because(problem.ReasonWatchdogIdle, "stopping")
	case w.open && w.need.Hung != "":
		return nil, becausef(problem.ReasonWatchdogStarved, "not fed: group %s does not stop, so this machine will be reset", w.need.Hung)
	case w.open && !w.mayFeed(now):
		return nil, because(problem.ReasonWatchdogStarved, "not fed: the lease could not be renewed in time")
	case w.open && !waits && now >= w.feedAt():
		return FeedWatchdog{}, because(problem.ReasonWatchdogArmed, "armed")
	case w.open:
		return nil, because(problem.ReasonWatchdogArmed, "armed")
	case w.wanted(now) && !waits:
		return OpenWatchdog{}, because(problem.ReasonWatchdogArming, "arming")
	case w.wanted(now):
		return nil, because(problem.ReasonWatchdogArming, "not armed")
	}
	return nil, because(problem.ReasonWatchdogIdle, "not needed")
}

const (
	// feedPause is the longest time between two feeds. A stall of the daemon resets the machine
	// when it lasts for the timeout less this pause.
	feedPause = 250 * time.Millisecond
	// lastFeedLead is how late a timer may be for the last covered feed. It is less than the
	// default margin, so the reset comes after the time at which the addresses go anyway.
	lastFeedLead = 50 * time.Millisecond
)

// feedAt is when the next feed is due. One is due just before the cover ends, so that a late beat
// which still saves the lease also prevents the reset. Whether it is allowed is for mayFeed alone.
func (w *Watchdog) feedAt() time.Duration {
	at := w.fedAt + min(w.timeout/4, feedPause)
	if last := w.covered - w.timeout - lastFeedLead; w.fedAt < last {
		return min(at, last)
	}
	return at
}

// wanted reports whether the device is to be armed.
func (w *Watchdog) wanted(now time.Duration) bool {
	return w.need.Permit && !w.need.Ending && w.need.Hung == "" && w.isCovered(now)
}

// isCovered reports whether the machine, fed now, is reset before the lease's deadline.
func (w *Watchdog) isCovered(now time.Duration) bool { return now+w.timeout <= w.covered }

// idle reports whether nothing of any group is up here, or may come up.
func (w *Watchdog) idle() bool { return !w.need.Permit && !w.need.Grip && w.need.Hung == "" }

// mayFeed is the rule: while anybody counts on the reset, a feed must be covered.
func (w *Watchdog) mayFeed(now time.Duration) bool {
	return w.isCovered(now) || w.idle() && w.need.Untold
}

// mayStop reports whether nobody needs the device: nothing is up, and the ledger does not say that it
// is armed. A daemon that ends takes nothing any more, so what the ledger says until the next
// registration or take forgets it harms nobody.
func (w *Watchdog) mayStop() bool {
	return w.device.Stops && w.idle() && (w.need.Untold || w.need.Ending)
}

// Tells is what the ledger should know: armed only when it is, and no more once it is to be stopped.
func (w *Watchdog) Tells() arbiter.Watchdog {
	if !w.open || w.closing || w.failing || w.idle() {
		return arbiter.Watchdog{}
	}
	return arbiter.Watchdog{Device: w.device.Name, TimeoutMS: w.device.Timeout.Milliseconds(), Hard: w.device.Hard}
}

// Wake is when the watchdog wants to be [Ticked] next, if nothing happens before.
func (w *Watchdog) Wake() (time.Duration, bool) {
	at := w.retryAt
	if w.open && w.mayFeed(w.now) {
		at = max(at, w.feedAt())
	}
	return at, at > w.now && !w.busy
}

// WatchdogView is what a watchdog shows of itself.
type WatchdogView struct {
	Open       bool
	Starved    bool   // it is open and may not be fed
	Device     Device // of the last time that it was open
	Trouble    string // what went wrong last, and was not mended since
	Reason     string // the rule that matched, in words
	ReasonCode problem.Code
}

// View shows the watchdog as of its last step.
func (w *Watchdog) View() WatchdogView {
	starved := w.open && !w.closing && (w.need.Hung != "" || !w.mayFeed(w.now))
	return WatchdogView{Open: w.open, Starved: starved, Device: w.device, Trouble: w.trouble, Reason: w.reason.String(), ReasonCode: w.reason.code}
}

// Idle reports whether a clean end need not wait: it is stopped, or can't be.
func (w *Watchdog) Idle() bool { return !w.busy && (!w.open || !w.device.Stops) }
