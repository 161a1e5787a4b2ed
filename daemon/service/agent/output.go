package agent

import (
	"bytes"
	"cmp"
	"regexp"
	"strings"
	"sync"

	"github.com/solevip/solevip/internal/text/printable"
)

// Limits on an agent's output, in bytes.
const (
	outputLimit   = 8 << 10
	metaDataLimit = 1 << 20
	reasonLimit   = 300
)

// tail keeps the end of an output, where the reason is. A killed agent may still write to it.
type tail struct {
	limit int

	mu   sync.Mutex
	kept []byte
	cut  bool
}

func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.kept = append(t.kept, p...)
	if over := len(t.kept) - t.limit; over > 0 {
		t.kept, t.cut = t.kept[over:], true
	}
	return len(p), nil
}

// String leaves out a line that was cut, because half a secret can't be masked.
func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	kept := t.kept
	if t.cut {
		_, kept, _ = bytes.Cut(kept, []byte("\n"))
	}
	return string(bytes.TrimSpace(kept))
}

var (
	reasonLine = regexp.MustCompile(`ocf-exit-reason:(.*)`)
	// logLine is a line of ocf_log, which begins with a date.
	logLine = regexp.MustCompile(`^.{0,80}?\b(DEBUG|INFO|NOTICE|WARNING|ERROR|CRIT): (.*)`)
)

// exitReason is the last reason that the agent marked as such, or "".
func exitReason(output string) (last string) {
	for _, found := range reasonLine.FindAllStringSubmatch(output, -1) {
		last = cmp.Or(oneLine(found[1]), last)
	}
	return last
}

// reason is the line that best explains a failure: the exit reason, or else the last error, or else
// the last line that is more than a report of progress, or else the last line.
func reason(output string) string {
	var failure, other, progress string
	for line := range strings.Lines(output) {
		switch logged := logLine.FindStringSubmatch(line); {
		case logged == nil:
			other = cmp.Or(strings.TrimSpace(reasonLine.ReplaceAllString(line, "")), other)
		case logged[1] == "ERROR", logged[1] == "CRIT":
			failure = logged[2]
		case logged[1] == "WARNING":
			other = logged[2]
		default:
			progress = logged[2]
		}
	}
	return cmp.Or(exitReason(output), oneLine(cmp.Or(failure, other, progress)))
}

func oneLine(text string) string {
	return printable.Shorten(strings.TrimSpace(printable.Line(text)), reasonLimit)
}
