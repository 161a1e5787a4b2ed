package postgresql

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// timeline is the number of a branch of the log. Each promotion begins one.
type timeline uint32

// String is the timeline as the names of files begin with it.
func (t timeline) String() string { return fmt.Sprintf("%08X", uint32(t)) }

func (t timeline) historyFile() string { return t.String() + ".history" }

// timelineOf reads the name of a file in pg_wal. It is 0 for other names.
func timelineOf(file string) timeline {
	id, _ := strconv.ParseUint(file[:min(len(file), 8)], 16, 32)
	return timeline(id)
}

// endless is the end of a server's present timeline.
const endless = lsn(math.MaxUint64)

// stretch is the part of a log that lies on one timeline.
type stretch struct {
	timeline   timeline
	begin, end lsn
}

// history is a whole log, oldest stretch first. It is never empty.
type history []stretch

// parseHistory reads a timeline's history file, whose lines say where each earlier one ended.
func parseHistory(of timeline, text string) (out history, err error) {
	var begin lsn
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) < 2 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		id, err1 := strconv.ParseUint(fields[0], 10, 32)
		end, err2 := parseLSN(fields[1])
		if err := errors.Join(err1, err2); err != nil {
			return nil, fmt.Errorf("%s: %w", of.historyFile(), err)
		}
		out, begin = append(out, stretch{timeline(id), begin, end}), end
	}
	return append(out, stretch{of, begin, endless}), nil
}

// history reads one of this server's history files. The first timeline has none.
func (s *Server) history(of timeline) (history, error) {
	text, err := s.user().ReadFile(s.walFile(of.historyFile()))
	if err != nil && of != 1 {
		return nil, err
	}
	return parseHistory(of, string(text))
}

// reaches reports whether the log stays on a timeline until a place.
func (h history) reaches(on timeline, at lsn) bool {
	return slices.ContainsFunc(h, func(s stretch) bool { return s.timeline == on && at <= s.end })
}

// at is the timeline of the last byte before a place.
func (h history) at(place lsn) timeline {
	return h[slices.IndexFunc(h, func(s stretch) bool { return place <= s.end })].timeline
}

// fork is the place up to which two histories agree; [endless] where they don't differ.
func (h history) fork(other history) (at lsn) {
	for i := range min(len(h), len(other)) {
		if h[i].timeline != other[i].timeline || h[i].begin != other[i].begin {
			break
		}
		at = min(h[i].end, other[i].end)
	}
	return at
}

// control is what the control file says about the data. Unlike the names in pg_wal, it can't have
// come from another server by way of an archive.
type control struct {
	primary   bool // the server last ran as one
	clean     bool // its shutdown is complete
	restoring bool // the data are a backup, and need more log before they are consistent
	// The data depend on the log up to the last checkpoint, and up to the minimum recovery point.
	checkpoint, minimum stretch
}

func (s *Server) control(ctx context.Context) (c control, err error) {
	text, err := s.output(ctx, "pg_controldata", s.o.Data)
	if err != nil {
		return c, err
	}
	values := row{}
	for line := range strings.Lines(text) {
		label, value, _ := strings.Cut(line, ":")
		values[label] = strings.TrimSpace(value)
	}
	read := func(on, at string) stretch {
		id, err1 := strconv.ParseUint(values[on], 10, 32)
		end, err2 := parseLSN(values[at])
		err = errors.Join(err, err1, err2)
		return stretch{timeline: timeline(id), end: end}
	}
	c.checkpoint = read("Latest checkpoint's TimeLineID", "Latest checkpoint location")
	c.checkpoint.end++ // the place is where its record begins
	c.minimum = read("Min recovery ending loc's timeline", "Minimum recovery ending location")
	c.primary = slices.Contains([]string{"in production", "shutting down", "shut down", "in crash recovery"}, values["Database cluster state"])
	c.clean = strings.HasPrefix(values["Database cluster state"], "shut down")
	_, unlabelled := os.Stat(s.file("backup_label"))
	c.restoring = unlabelled == nil || values["Backup start location"] != "0/0"
	if err != nil {
		return c, fmt.Errorf("output of pg_controldata: %w", err)
	}
	return c, nil
}

// timeline is the newest one that the data are known to be on. A standby may be on a later one.
func (c control) timeline() timeline { return max(c.checkpoint.timeline, c.minimum.timeline) }

// mayBeOn reports whether the data may be on a later timeline. A primary's are not: its control
// file names its timeline from its first commit on.
func (c control) mayBeOn(h history) bool {
	return !c.primary && h.reaches(c.checkpoint.timeline, c.checkpoint.end) && (c.minimum.end == 0 || h.reaches(c.minimum.timeline, c.minimum.end))
}

// laterTimelines sorts the history files of later timelines by whether the data may be on them.
// The others are foreign: an archive or a source brought them.
func (s *Server) laterTimelines(c control) (own, foreign []timeline, err error) {
	files, err := os.ReadDir(s.walFile(""))
	if err != nil {
		return nil, nil, err
	}
	for _, file := range files {
		id := timelineOf(file.Name())
		if id <= c.timeline() || file.Name() != id.historyFile() {
			continue
		}
		h, err := s.history(id)
		switch {
		case err != nil:
			return nil, nil, err
		case c.mayBeOn(h):
			own = append(own, id)
		default:
			foreign = append(foreign, id)
		}
	}
	return own, foreign, nil
}

func (s *Server) walFile(name string) string { return filepath.Join(s.o.Data, "pg_wal", name) }
