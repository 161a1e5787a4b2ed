// Package signals reads a MariaDB or MySQL server's hints that its data may differ from the other
// members': a start, the end of an ALTER TABLE, and writes with sql_log_bin turned off. It only
// reports them. The keeper decides what to compare.
//
// A false report costs a comparison, and a missing one can lose rows. So a SET of sql_log_bin is
// reported unless the server's counters show that no administrator has written since.
package signals

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// Conn is a connection to the server. Its rows have the columns' names in lower case.
type Conn interface {
	Rows(ctx context.Context, query string, args ...any) ([]map[string]string, error)
	Exec(ctx context.Context, statement string, args ...any) error
}

// Server is the running server, for one reading.
type Server struct {
	Conn
	// Run differs for each start of the server. It is "" if the process can't be seen.
	Run string
	// Owns reports whether a session is this process's own.
	Owns func(id string) bool
}

// Watcher remembers the previous reading of one server. Its zero value watches MySQL.
type Watcher struct {
	IsMariaDB bool

	last     *state // nil before the first reading
	token    string
	baseline baseline
	foreign  foreignSet

	ownBegun, ownEnded atomic.Int64 // see [Watcher.CountOwnWrite]
}

// state is what a reading leaves for the next one. A token is its JSON. Times are Unix milliseconds.
type state struct {
	Run     string `json:"run,omitempty"`
	Started int64  `json:"started"`
	At      int64  `json:"at"` // when the reading began

	Sets     sets               `json:"sets,omitzero"`
	Suspects map[string]suspect `json:"suspects,omitempty"` // by the session's number
	Changes  changes            `json:"changes,omitzero"`
}

// isLike reports whether a token of the other state would lead to the same reports.
func (s state) isLike(other state) bool {
	sameSuspects := slices.Equal(slices.Sorted(maps.Keys(s.Suspects)), slices.Sorted(maps.Keys(other.Suspects)))
	return sameSuspects && s.Sets == other.Sets && s.Changes.isLike(other.Changes)
}

// reading is one call of [Watcher.Read]. It changes the watcher only if it succeeds.
type reading struct {
	Server
	w         *Watcher
	was, next state
	baseline  baseline
	status    map[string]int64
	isFirst   bool // of this process
	isSilent  bool // there is no earlier reading, so nothing is reported
	admins    map[string]bool
	out       dbstate.Signals
}

// Read does the work of [database.Verifier.Signals].
func (w *Watcher) Read(ctx context.Context, server Server, token string) (dbstate.Signals, error) {
	r := &reading{Server: server, w: w, baseline: w.baseline, isFirst: w.last == nil}
	if w.last != nil {
		r.was = *w.last
	} else {
		r.isSilent = json.Unmarshal([]byte(token), &r.was) != nil
	}
	r.next = state{Run: server.Run, At: time.Now().UnixMilli()}
	r.out.Since = r.next.At
	if err := r.readStatus(ctx); err != nil {
		return dbstate.Signals{}, err
	}
	r.detectRestart()
	seesSets, err := r.detectBypass(ctx)
	if err == nil {
		err = r.detectChanges(ctx, seesSets)
	}
	if err != nil {
		return dbstate.Signals{}, err
	}
	if r.isSilent {
		r.out = dbstate.Signals{Since: r.next.At, Loader: r.out.Loader}
	}
	isQuiet := !r.out.Restarted && !r.out.Altered && !r.out.Bypassed && r.next.isLike(r.was)
	switch {
	case r.isSilent || !isQuiet:
		text, _ := json.Marshal(r.next) // it has only texts and numbers
		w.token = string(text)
	case r.isFirst:
		w.token = token
	}
	w.last, w.baseline = &r.next, r.baseline
	r.out.Token, r.out.Now = w.token, time.Now().UnixMilli() // the server runs on this machine
	return r.out, nil
}

// report sets a signal whose event may have begun at a time.
func (r *reading) report(signal *bool, since int64) {
	*signal, r.out.Since = true, min(r.out.Since, since)
}

func (r *reading) readStatus(ctx context.Context) error {
	rows, err := r.Rows(ctx, "SHOW GLOBAL STATUS WHERE variable_name IN ('Uptime', "+changeCounters+")")
	r.status = map[string]int64{}
	for _, row := range rows {
		r.status[row["variable_name"]] = number(row["value"])
	}
	return err
}

// startJitter is by how many milliseconds two readings of one start time can differ.
const startJitter = 3000

// detectRestart replaces the previous state with that of a new server, whose counters are all zero.
func (r *reading) detectRestart() {
	started := r.next.At - (r.status["Uptime"]+1)*1000
	isSame := r.was.Run == r.Run && (r.Run != "" || max(started-r.was.Started, r.was.Started-started) < startJitter)
	switch {
	case r.isSilent:
		r.was = state{Started: started, At: started}
	case !isSame:
		r.report(&r.out.Restarted, r.was.At)
		for _, s := range r.was.Suspects { // their last writes are unknown
			if s.IsOff || s.WroteAt != 0 {
				r.report(&r.out.Bypassed, s.Since)
			}
		}
		for _, since := range r.was.Changes.Running {
			r.report(&r.out.Altered, since)
		}
		r.was = state{Started: started, At: max(started, r.was.At)}
		r.baseline = baseline{writes: map[string]int64{}, own: r.w.ownBegun.Load()}
	}
	r.next.Started = r.was.Started
}

// number reads an integer of the server's. NULL is 0.
func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}
