package clients

import (
	"cmp"
	"math/bits"
	"time"
)

const (
	// ReturnTime is how long the clients may take to come back, once the new primary is open for them.
	ReturnTime = 20 * time.Second
	// giveUpTime ends the wait on a node that can't see its clients.
	giveUpTime = 2 * time.Minute
	// Clients are busy if busySamples of the last minute's samples have a request. With fewer, their
	// ordinary pauses could outlast ReturnTime.
	minuteSamples, busySamples = uint(time.Minute / SampleEvery), 4
	// presumedBusy is a history that counts as busy for ReturnTime, in which busy clients renew it.
	presumedBusy history = (1<<busySamples - 1) << (minuteSamples - busySamples - uint(ReturnTime/SampleEvery))
)

// State says whether the clients have come back after a move. It is "" if they have, if none were
// busy, and after an operator has dismissed the matter.
type State string

// The states. They are part of the status.
const (
	Awaited State = "awaited"
	Missing State = "missing"
)

// Report is what a primary says of its clients in the ledger. It names no client. It is zero in
// release 0.5.0.
type Report struct {
	// Epoch is the last one in which the node has served.
	Epoch uint64 `json:"epoch,omitempty"`
	// Expected are the clients that must come back after a move from here.
	Expected Sources `json:"expected,omitzero"`
	State    State   `json:"state,omitempty"`
	// LastOn is the node that has last had these clients, while there is a State.
	LastOn string `json:"last_on,omitempty"`
}

// history has one bit for each sample, the newest lowest. It stands still while no sample is taken,
// so a failover that comes late still knows the last minute of the previous primary.
type history uint64

func (h history) add(busy bool) history {
	if h <<= 1; busy {
		h |= 1
	}
	return h & (1<<minuteSamples - 1)
}

func (h history) isBusy() bool { return bits.OnesCount64(uint64(h)) >= busySamples }

func presumeBusy(is bool) history {
	if is {
		return presumedBusy
	}
	return 0
}

// Return is one member's check that the clients come back after a move. The zero value is ready.
type Return struct {
	saved           Saved
	members, others history
}

// Saved is the part of a [Return] that outlasts a reload of the daemon.
type Saved struct {
	Own Report `json:"own,omitzero"`
	// Previous is the last report of another primary, whose LastOn is always set.
	Previous Report `json:"previous,omitzero"`
	// OpenSince is when the awaited clients could first connect, or 0.
	OpenSince time.Duration `json:"open_since,omitempty"`
}

// Resume returns the check of an earlier process of this boot.
func Resume(s Saved) Return {
	return Return{s, presumeBusy(s.Own.Expected.Members), presumeBusy(s.Own.Expected.Others)}
}

// Saved returns what [Resume] needs.
func (r *Return) Saved() Saved { return r.saved }

// Report returns what this member reports while the ledger names it as the primary.
func (r *Return) Report() Report { return r.saved.Own }

// NotePrimary takes the report of another member that is the primary.
func (r *Return) NotePrimary(node string, report Report) {
	report.LastOn = cmp.Or(report.LastOn, node)
	r.saved.Previous = report
}

// Serve begins an epoch on this member. That is a move if another primary has served since its last one.
func (r *Return) Serve(epoch uint64) {
	if previous := r.saved.Previous; previous.Epoch > r.saved.Own.Epoch && previous.Epoch < epoch {
		*r = Return{}
		if previous.Expected.Any() {
			r.saved.Own = Report{Expected: previous.Expected, State: Awaited, LastOn: previous.LastOn}
		}
	}
	r.saved.Own.Epoch = epoch
}

// Tick says whether clients can connect now: the addresses are up, and the server takes writes.
func (r *Return) Tick(now time.Duration, isOpen bool) {
	switch s := &r.saved; {
	case !isOpen || s.Own.State != Awaited:
		s.OpenSince = 0
	case s.OpenSince == 0:
		s.OpenSince = now
	case now-s.OpenSince > giveUpTime:
		r.Dismiss()
	}
}

// Observe takes a sample of a server that is open. A login from a member proves nothing for clients
// elsewhere, because it takes another way.
func (r *Return) Observe(now time.Duration, a Activity) {
	s, own := &r.saved, &r.saved.Own
	switch {
	case own.State == "":
	case a.LoggedIn.Others || a.LoggedIn.Members && own.Expected.Members:
		r.members, r.others = presumeBusy(own.Expected.Members), presumeBusy(own.Expected.Others)
		own.State, own.LastOn, s.OpenSince = "", "", 0
	case s.OpenSince != 0 && now-s.OpenSince >= ReturnTime:
		own.State = Missing
	}
	if own.State == "" {
		r.members, r.others = r.members.add(a.Busy.Members), r.others.add(a.Busy.Others)
		own.Expected = Sources{Members: r.members.isBusy(), Others: r.others.isBusy()}
	}
}

// Dismiss stops waiting for the clients, also after a further move.
func (r *Return) Dismiss() {
	if r.saved.Own.State != "" {
		*r = Return{saved: Saved{Own: Report{Epoch: r.saved.Own.Epoch}}}
	}
}
