package arbiter

import (
	"fmt"
	"math"
	"strconv"
	"time"
)

// ServiceNotes are what only a member knows of a group's services. They are further lines of
// [Node.Probes]. No group's name has a slash, so older releases store them and never look them up.
type ServiceNotes struct {
	// ExtraStart and ExtraStop are how much longer the services may take there than the file says.
	ExtraStart, ExtraStop time.Duration
	// StoppedIn is the epoch in which the member, as the holder, found a service stopped during a
	// maintenance, or 0.
	StoppedIn uint64
}

// Lines is the text to append to [Probes]. Times are rounded up to seconds.
func (s ServiceNotes) Lines(group string) (text string) {
	line := func(key string, n uint64) {
		if n > 0 {
			text += fmt.Sprintf("%s/%s\t%d\n", group, key, n)
		}
	}
	line("start", uint64(math.Ceil(s.ExtraStart.Seconds())))
	line("stop", uint64(math.Ceil(s.ExtraStop.Seconds())))
	line("stopped", s.StoppedIn)
	return text
}

// ServiceNotes are those that the node last reported for a group.
func (n Node) ServiceNotes(group string) ServiceNotes {
	if n.Probes == "" {
		return ServiceNotes{}
	}
	number := func(key string, bits int) uint64 {
		v, _ := strconv.ParseUint(lookUp(n.Probes, group+"/"+key), 10, bits) // 0 if missing; too large a one is capped
		return v
	}
	seconds := func(key string) time.Duration { return time.Duration(number(key, 30)) * time.Second }
	return ServiceNotes{ExtraStart: seconds("start"), ExtraStop: seconds("stop"), StoppedIn: number("stopped", 64)}
}
