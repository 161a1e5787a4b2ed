package script

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/proc"
)

// reading is what the last run of status printed.
//
// A status such as "curl ... | grep -q on || exit 2" reports off when its device is unreachable.
// The error message on standard error reveals that, if off then fails too.
type reading struct {
	mu        sync.Mutex
	printed   string // the last line, if it reported on
	complaint string // a suspicious line of standard error, if it reported off
	seenOn    bool
	// whenOn and whenOff are the whole output of the last such readings, without numbers.
	whenOn, whenOff string
}

// numbers vary between two messages about the same error: times, durations and process ids.
var numbers = regexp.MustCompile(`[0-9]+`)

func withoutNumbers(text string) string { return numbers.ReplaceAllString(text, "0") }

var (
	// unreachable is how common clients report that they could not connect or log in.
	unreachable = regexp.MustCompile(`(?i)timed out|no (route|response|answer)|unreachable|connection (refused|reset)|host is down|(not|n't|to) (connect|reach|establish)|(not|n't) resolve|permission denied \(|^curl: \(`)
	// failure also matches harmless warnings, so it applies only to a line that a reading of on lacked.
	failure = regexp.MustCompile(`(?i)error|fail|timeout|unable|denied|(can|could) ?(no|n?')t`)
	// saysOff is a message about the power state.
	saysOff = regexp.MustCompile(`(?i)(^|[:=]|\b(is|already|powered|shut)) ?(off|stopped)\W*$|not running`)
)

// noteStatus records a run of status. It may repeat the run, and returns the result that counts.
func (d *Device) noteStatus(ctx context.Context, s fence.Shot, res proc.Result) proc.Result {
	r, output := &d.last, withoutNumbers(string(res.Output))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.printed = ""
	if res.Code == statusOff && output != r.whenOff {
		stderr := res
		// The first run has both streams in one, because their order shows a broken program.
		if output != "" && output != r.whenOn {
			if again, err := d.run(ctx, s, "status", io.Discard); err == nil && again.Code == statusOff {
				stderr = again
			} else if err == nil && again.Code == 0 {
				res = again
			}
		}
		r.whenOff, r.complaint = output, r.complaintIn(stderr)
	}
	if res.Code == 0 {
		r.seenOn, r.whenOn = true, withoutNumbers(string(res.Output))
		r.printed, r.whenOff, r.complaint = res.LastLine(), "", ""
	}
	return res
}

// complaintIn returns the line that may report an error, or "". Without a reading of on to compare
// with, an unknown message may be a login banner or a warning that is always printed.
func (r *reading) complaintIn(stderr proc.Result) string {
	for line := range strings.Lines(string(stderr.Output)) {
		if line = strings.TrimSpace(line); unreachable.MatchString(line) && !repeats(r.whenOn, line) {
			return line
		}
	}
	if !r.seenOn || repeats(r.whenOn, stderr.LastLine()) {
		return ""
	}
	return stderr.LastLine()
}

func repeats(output, line string) bool {
	return strings.Contains(withoutNumbers(output), withoutNumbers(strings.TrimSuffix(line, "...")))
}

// noteOff drops the complaint unless it is an error message, or an unknown one that off has repeated.
func (r *reading) noteOff(res proc.Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case unreachable.MatchString(r.complaint):
	case saysOff.MatchString(r.complaint), !failure.MatchString(r.complaint) && !repeats(string(res.Output), r.complaint):
		r.complaint = ""
	}
}

// Doubt says why the last reading of off counts only after a successful off.
func (d *Device) Doubt() string {
	d.last.mu.Lock()
	defer d.last.mu.Unlock()
	switch {
	case d.last.complaint != "":
		return fmt.Sprintf("status printed %.80q", d.last.complaint)
	case d.o.OffMustSucceed:
		return "off has not succeeded (off_must_succeed)"
	}
	return ""
}

// Remark quotes what status printed when it last reported on.
func (d *Device) Remark() string {
	d.last.mu.Lock()
	defer d.last.mu.Unlock()
	if d.last.printed == "" || strings.HasPrefix(d.last.printed, reportPrefix) {
		return ""
	}
	return fmt.Sprintf("status printed %.80q, and its exit status 0 means on", d.last.printed)
}
