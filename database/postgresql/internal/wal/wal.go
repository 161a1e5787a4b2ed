// Package wal has the arithmetic of PostgreSQL's write-ahead log: positions, timelines and their
// histories, the names of segment files, and the contents of the control file. It parses text, and
// neither reads a file nor asks a server.
package wal

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// LSN is a position in the WAL, counted in bytes.
type LSN uint64

// Endless stands for the end of a server's current timeline.
const Endless = LSN(math.MaxUint64)

// PageSize is the size of a WAL page in bytes. A larger wal_block_size is a multiple of it.
const PageSize = 8192

// ParseLSN reads a position as the server prints it, such as 0/1500028. Version 19 prints
// 0/01500028, so a server's text can't be compared with [LSN.String].
func ParseLSN(text string) (LSN, error) {
	var high, low uint32
	if _, err := fmt.Sscanf(text, "%X/%X", &high, &low); err != nil {
		return 0, fmt.Errorf("%q is not a valid LSN", text)
	}
	return LSN(high)<<32 | LSN(low), nil
}

func (l LSN) String() string { return fmt.Sprintf("%X/%X", uint32(l>>32), uint32(l)) }

// In reports whether one of the texts is this position.
func (l LSN) In(texts ...string) bool {
	return slices.ContainsFunc(texts, func(text string) bool {
		other, err := ParseLSN(text)
		return err == nil && other == l
	})
}

// Timeline is the number of a branch of the WAL. Each promotion begins one.
type Timeline uint32

// String returns the timeline as it appears at the start of file names.
func (t Timeline) String() string { return fmt.Sprintf("%08X", uint32(t)) }

// HistoryFile returns the name of the timeline's history file.
func (t Timeline) HistoryFile() string { return t.String() + ".history" }

// TimelineOf returns the timeline of a file in pg_wal, or 0 if its name has none.
func TimelineOf(file string) Timeline {
	id, _ := strconv.ParseUint(file[:min(len(file), 8)], 16, 32)
	return Timeline(id)
}

// Span is the part of the WAL that lies on one timeline.
type Span struct {
	Timeline   Timeline
	Begin, End LSN
}

// History lists the spans of a server's WAL, oldest first. It is never empty.
type History []Span

// ParseHistory reads a timeline's history file, which says where each earlier timeline ended.
func ParseHistory(of Timeline, text string) (out History, err error) {
	var begin LSN
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) < 2 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		id, err1 := strconv.ParseUint(fields[0], 10, 32)
		end, err2 := ParseLSN(fields[1])
		if err := errors.Join(err1, err2); err != nil {
			return nil, fmt.Errorf("%s: %w", of.HistoryFile(), err)
		}
		out, begin = append(out, Span{Timeline(id), begin, end}), end
	}
	return append(out, Span{of, begin, Endless}), nil
}

// Reaches reports whether the WAL stays on a timeline up to a position.
func (h History) Reaches(on Timeline, at LSN) bool {
	return slices.ContainsFunc(h, func(s Span) bool { return s.Timeline == on && at <= s.End })
}

// At returns the timeline of the last byte before a position.
func (h History) At(place LSN) Timeline {
	return h[slices.IndexFunc(h, func(s Span) bool { return place <= s.End })].Timeline
}

// Fork returns the position up to which two histories agree, or [Endless] if they are equal.
func (h History) Fork(other History) (at LSN) {
	for i := range min(len(h), len(other)) {
		if h[i].Timeline != other[i].Timeline || h[i].Begin != other[i].Begin {
			break
		}
		at = min(h[i].End, other[i].End)
	}
	return at
}

// SegmentStart returns where the segment that contains this byte begins. Segments have size bytes.
func (l LSN) SegmentStart(size LSN) LSN { return l - l%size }

// SegmentFile returns the name of this timeline's segment that contains a byte.
func (t Timeline) SegmentFile(at, size LSN) string {
	return t.String() + fmt.Sprintf("%08X%08X", uint32(at>>32), uint32(at)/uint32(size))
}

// SegmentFile returns the name of the segment that contains a byte. It prefers the later timeline,
// whose first segment repeats the bytes before the switch.
func (h History) SegmentFile(at, size LSN) string {
	return h.At(at.SegmentStart(size)+size).SegmentFile(at, size)
}
