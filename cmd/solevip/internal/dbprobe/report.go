package dbprobe

import (
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/internal/text/printable"
)

// maxListed bounds a report's lists. Its counts are always complete.
const maxListed = 1000

// Report is the result of a probe.
type Report struct {
	Table     string `json:"table"`
	TableKept bool   `json:"table_kept"`
	TableGone bool   `json:"table_gone"` // the primary lacks the table, and so all rows

	DurationMS     int64    `json:"duration_ms"`
	LongestPauseMS int64    `json:"longest_pause_ms"` // without a pause, the slowest write
	PauseCount     int64    `json:"pause_count"`
	Pauses         []Pause  `json:"pauses"`  // the last maxListed
	Waiting        *Waiting `json:"waiting"` // nil behind a pooler, or if that connection never logged in

	Acknowledged int64 `json:"acknowledged"`
	Unanswered   int64 `json:"unanswered"` // commits whose outcome the client didn't learn

	Checked             bool    `json:"checked"`
	CheckError          string  `json:"check_error,omitempty"`
	Missing             *int64  `json:"missing"`              // nil unless Checked
	MissingRows         []Range `json:"missing_rows"`         // the first maxListed
	UnansweredCommitted *int64  `json:"unanswered_committed"` // nil unless Checked
}

// Pause is the time from an attempt to write until the next acknowledgement.
type Pause struct {
	Began      time.Time `json:"began"`
	DurationMS int64     `json:"duration_ms"`
	Open       bool      `json:"open"` // the probe ended first
}

func (p Pause) String() string {
	if p.Open {
		return "pause of at least " + seconds(p.DurationMS) + "; writes had not resumed"
	}
	return "pause of " + seconds(p.DurationMS)
}

// Waiting says how long a reply or an error was overdue on the connection without a read timeout.
type Waiting struct {
	LongestMS int64 `json:"longest_ms"`
	Open      bool  `json:"open"` // it was still waiting at the end
}

// Range is the row numbers from First to Last.
type Range struct {
	First int64 `json:"first"`
	Last  int64 `json:"last"`
}

func (r Range) String() string {
	if r.First == r.Last {
		return fmt.Sprint(r.First)
	}
	return fmt.Sprintf("%d-%d", r.First, r.Last)
}

// extend appends a range, and joins it to the last one if they touch.
func extend(ranges []Range, r Range) []Range {
	if n := len(ranges); n > 0 && ranges[n-1].Last+1 == r.First {
		ranges[n-1].Last = r.Last
		return ranges
	}
	return append(ranges, r)
}

func (r *Report) addPause(p Pause) {
	r.PauseCount++
	r.Pauses = append(r.Pauses[max(0, len(r.Pauses)+1-maxListed):], p)
}

// Lost reports whether the check found that something acknowledged is missing.
func (r Report) Lost() bool { return r.Checked && (r.TableGone || *r.Missing > 0) }

// String is the summary for people.
func (r Report) String() string {
	var b strings.Builder
	line := func(label, format string, args ...any) {
		fmt.Fprintf(&b, "%-16s%s\n", label+":", fmt.Sprintf(format, args...))
	}
	line("pauses", "%d in %s", r.PauseCount, seconds(r.DurationMS))
	if n := len(r.Pauses); n > 0 && r.Pauses[n-1].Open {
		line("longest pause", "at least %s; the last pause had not ended", seconds(r.LongestPauseMS))
	} else {
		line("longest pause", "%s", seconds(r.LongestPauseMS))
	}
	if w := r.Waiting; w != nil && w.Open {
		line("waiting client", "at least %s without a reply or an error, when the probe ended", seconds(w.LongestMS))
	} else if w != nil {
		line("waiting client", "at most %s without a reply or an error", seconds(w.LongestMS))
	}
	line("acknowledged", "%d", r.Acknowledged)
	if r.Checked && r.Unanswered > 0 {
		line("unanswered", "%d, of which %d committed", r.Unanswered, *r.UnansweredCommitted)
	} else {
		line("unanswered", "%d", r.Unanswered)
	}
	switch {
	case !r.Checked:
		line("missing", "unknown, because the rows could not be checked: %s", r.CheckError)
	case r.TableGone:
		line("missing", "%d, because the table is gone", *r.Missing)
	case r.Lost():
		rows := fmt.Sprint(r.MissingRows[:min(len(r.MissingRows), 10)])
		if rows = strings.Trim(rows, "[]"); len(r.MissingRows) > 10 {
			rows += " ..."
		}
		line("missing", "%d (rows %s)", *r.Missing, rows)
	default:
		line("missing", "0")
	}
	if r.TableKept {
		line("left behind", "%s; remove it with DROP TABLE", printable.Line(r.Table))
	}
	return b.String()
}

func seconds(ms int64) string { return fmt.Sprintf("%.2f s", float64(ms)/1000) }
