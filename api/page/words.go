package page

import (
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/internal/text/printable"
)

// listed names a few things, and counts the rest.
func listed(names []string) string { return listedOf(names, len(names)) }

// listedOf is listed where only some of the names are known.
func listedOf(names []string, count int) string {
	const most = 3
	if count > min(len(names), most+1) {
		shown := min(len(names), most)
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), count-shown)
	}
	return printable.List(names)
}

// brief cuts what others said to what is read at a glance; solevip status has the rest.
func brief(text string) string {
	const most = 160
	return printable.Truncate(text, most, "…")
}

// plural is the verb for so many.
func plural(n int, one, more string) string {
	if n == 1 {
		return one
	}
	return more
}

// moment is when something was, for people.
type moment struct {
	time.Time
	Ago string // "4 min"
	now time.Time
}

// newMoment reads a time of a status; one that is unknown is zero.
func newMoment(text string, now time.Time) moment {
	at, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return moment{}
	}
	return moment{at.UTC(), span(now.Sub(at)), now.UTC()}
}

// Clock is the time of day, and the day, unless it is today.
func (m moment) Clock() string {
	switch {
	case m.Format(time.DateOnly) == m.now.Format(time.DateOnly):
		return m.Format(time.TimeOnly)
	case m.Year() == m.now.Year():
		return m.Format("2 Jan 15:04")
	}
	return m.Format("2 Jan 2006")
}

// ISO is for machines.
func (m moment) ISO() string { return m.Format(time.RFC3339) }

// span is a length of time in one unit: it is read at a glance. The clocks of two nodes differ, so it may be below zero.
func span(d time.Duration) string {
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%d s", max(d, 0)/time.Second)
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", d/time.Minute)
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", d/time.Hour)
	}
	return fmt.Sprintf("%d days", d/(24*time.Hour))
}

// renewalAge says how long ago a node was seen to renew its lease.
func renewalAge(ms int64) string {
	switch d := time.Duration(ms) * time.Millisecond; {
	case ms < 0:
		return "never"
	case d < 10*time.Second:
		return fmt.Sprintf("%.1f s ago", d.Seconds())
	default:
		return span(d) + " ago"
	}
}
