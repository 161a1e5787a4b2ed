package wal

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Control is the state of the data according to the control file. Unlike the files in pg_wal, it
// can't have come from another server through an archive.
type Control struct {
	Primary   bool // the server last ran as a primary
	Clean     bool // its shutdown is complete
	Restoring bool // the data are a backup, and need more WAL before they are consistent
	// The data depend on the WAL up to the last checkpoint, and up to the minimum recovery point.
	Checkpoint, Minimum Span
}

// Timeline returns the newest timeline that the data are known to be on. A standby may be on a
// later one.
func (c Control) Timeline() Timeline { return max(c.Checkpoint.Timeline, c.Minimum.Timeline) }

// MayBeOn reports whether the data may be on the later timeline with this history. A primary's data
// never are, because its control file names its timeline from the first commit on.
func (c Control) MayBeOn(h History) bool {
	return !c.Primary && h.Reaches(c.Checkpoint.Timeline, c.Checkpoint.End) && (c.Minimum.End == 0 || h.Reaches(c.Minimum.Timeline, c.Minimum.End))
}

// ParseControl reads the English output of pg_controldata. The flag labelled says that the data
// directory has a backup_label.
func ParseControl(text string, labelled bool) (c Control, err error) {
	values := map[string]string{}
	for line := range strings.Lines(text) {
		label, value, _ := strings.Cut(line, ":")
		values[label] = strings.TrimSpace(value)
	}
	read := func(on, at string) Span {
		id, err1 := strconv.ParseUint(values[on], 10, 32)
		end, err2 := ParseLSN(values[at])
		err = errors.Join(err, err1, err2)
		return Span{Timeline: Timeline(id), End: end}
	}
	c.Checkpoint = read("Latest checkpoint's TimeLineID", "Latest checkpoint location")
	c.Checkpoint.End++ // the file has the start of the checkpoint's record
	c.Minimum = read("Min recovery ending loc's timeline", "Minimum recovery ending location")
	c.Primary = slices.Contains([]string{"in production", "shutting down", "shut down", "in crash recovery"}, values["Database cluster state"])
	c.Clean = strings.HasPrefix(values["Database cluster state"], "shut down")
	backupStart, invalid := ParseLSN(values["Backup start location"])
	c.Restoring = labelled || backupStart != 0
	if err = errors.Join(err, invalid); err != nil {
		return c, fmt.Errorf("output of pg_controldata: %w", err)
	}
	return c, nil
}
