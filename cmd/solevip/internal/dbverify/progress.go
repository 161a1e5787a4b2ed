package dbverify

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/text/printable"
)

// pipeInterval is the time between two lines of progress, unless they go to a terminal.
const pipeInterval = 30 * time.Second

// startTime is how long the first of those lines waits for the list of objects.
const startTime = 5 * time.Second

// Meter shows the progress: a terminal gets one line that changes, and anything else rare lines.
type Meter struct {
	To io.Writer
	// Width is that of the terminal in columns, or 0 if To is none.
	Width int

	began, shownAt time.Time
}

// eraseLine moves the cursor to the start of the line, and clears that.
const eraseLine = "\r\x1b[K"

// Show takes the newest progress of all replicas.
func (m *Meter) Show(all []api.VerifyProgress) {
	var parts []string
	started := false
	for _, p := range all {
		parts = append(parts, p.Node+" "+describeProgress(p, len(all) == 1))
		started = started || p.TotalObjects > 0
	}
	if m.began.IsZero() {
		m.began = time.Now()
	}
	if m.Width == 0 && !started && time.Since(m.began) < startTime {
		return // the next line would be long in coming, so this one should have numbers
	}
	m.ShowLine("comparing " + strings.Join(parts, ", "))
}

// ShowLine takes the newest progress in words.
func (m *Meter) ShowLine(line string) {
	switch {
	case m.Width > 0: // a line that wraps can't be erased
		fmt.Fprint(m.To, eraseLine, printable.Truncate(line, m.Width-1, ""))
	case m.shownAt.IsZero() || time.Since(m.shownAt) >= pipeInterval:
		fmt.Fprintln(m.To, line)
	default:
		return
	}
	m.shownAt = time.Now()
}

// Clear makes room for the result.
func (m *Meter) Clear() {
	if m.Width > 0 && !m.shownAt.IsZero() {
		fmt.Fprint(m.To, eraseLine)
		m.shownAt = time.Time{}
	}
}

func describeProgress(p api.VerifyProgress, detailed bool) string {
	switch {
	case p.Done:
		return "(ended)"
	case p.TotalObjects == 0 && !detailed:
		return "(starting)"
	case p.TotalObjects == 0:
		return "(catching up, and listing the objects)"
	case !detailed || p.TotalBytes == 0:
		return fmt.Sprintf("%d%%", p.Percent)
	}
	return fmt.Sprintf("%d%% (%s of %s, %s of about %s)", p.Percent,
		groupDigits(int64(p.Objects)), count(p.TotalObjects, "object"),
		printable.Size(uint64(min(p.Bytes, p.TotalBytes))), printable.Size(uint64(p.TotalBytes)))
}
