package apps

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Role is what a connection does. After an error, each retries a write every 50 ms until one is
// acknowledged, and then returns to its role.
type Role string

// The roles.
const (
	Busy      Role = "busy"      // writes a row every 50 ms
	Idle      Role = "idle"      // writes a row at the start, and after each [App.Wake]
	Waiting   Role = "waiting"   // waits for the result of a query that takes an hour
	Listening Role = "listening" // waits for a notification from PostgreSQL
)

// Outcome is the kind of an event.
type Outcome string

// The outcomes.
const (
	Ack   Outcome = "ack"   // a commit was acknowledged
	Error Outcome = "error" // a call failed, or a wait ended early
	Wait  Outcome = "wait"  // a wait begins
)

// Event is one line of a program's output.
type Event struct {
	At      time.Time
	Role    Role
	Outcome Outcome
	ID      int64  // of an acknowledged row
	Text    string // of an error
}

func parseEvent(line string) (Event, error) {
	fields := append(strings.SplitN(line, " ", 4), "", "", "")
	millis, err := strconv.ParseInt(fields[0], 10, 64)
	e := Event{At: time.UnixMilli(millis), Role: Role(fields[1]), Outcome: Outcome(fields[2])}
	switch {
	case err != nil, e.Outcome == Wait:
	case e.Outcome == Ack:
		e.ID, err = strconv.ParseInt(fields[3], 10, 64)
	case e.Outcome == Error:
		e.Text = fields[3]
	default:
		err = strconv.ErrSyntax
	}
	if err != nil {
		return Event{}, fmt.Errorf("output %q: %w", line, err)
	}
	return e, nil
}

// Acked returns the numbers of the acknowledged rows.
func (a *App) Acked() (ids []int64) {
	for _, e := range a.Events() {
		if e.Outcome == Ack {
			ids = append(ids, e.ID)
		}
	}
	return ids
}

// settleTime is the age from which solevip promises to release a connection to a VIP.
const settleTime = 2 * time.Second

// Ready reports whether every connection is in its role, and has been for two seconds.
func (a *App) Ready() bool {
	events, settled := a.Events(), time.Now().Add(-settleTime)
	for _, role := range a.roles {
		wanted := map[Role]Outcome{Busy: Ack, Idle: Ack, Waiting: Wait, Listening: Wait}[role]
		var since time.Time
		for _, e := range slices.Backward(events) {
			if e.Role != role {
				continue
			}
			if e.Outcome != wanted {
				break
			}
			if since = e.At; role != Busy {
				break
			}
		}
		if since.IsZero() || since.After(settled) {
			return false
		}
	}
	return true
}

// Recovery is how long a connection took after the new primary had become reachable.
type Recovery struct {
	Noticed time.Duration // until an error or an acknowledged write
	Wrote   time.Duration // until an acknowledged write
}

// Recovery measures a connection against the start of a fault, and the time at which the address
// was back. It returns false until the connection has written again. Wake the idle one first.
func (a *App) Recovery(role Role, fault, back time.Time) (r Recovery, ok bool) {
	from := back // an earlier acknowledgement may be the previous primary's
	if role == Waiting || role == Listening {
		from = fault // these write only after an error
	}
	from = from.Truncate(time.Millisecond)
	noticed := false
	for _, e := range a.Events() {
		if e.Role != role || e.At.Before(from) || e.Outcome == Wait {
			continue
		}
		after := max(0, e.At.Sub(back))
		if !noticed {
			r.Noticed, noticed = after, true
		}
		if e.Outcome == Ack {
			r.Wrote = after
			return r, true
		}
	}
	return r, false
}
