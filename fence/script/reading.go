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
// The error message on standard error reveals that, if off then fails with the same message.
type reading struct {
	mu        sync.Mutex
	printed   string // the last line, if it reported on
	complaint string // the last line of standard error, if it reported off
	// whenOn and whenOff are the whole output of the last such readings, without numbers.
	whenOn, whenOff string
}

// numbers vary between two messages about the same error: times, durations and process ids.
var numbers = regexp.MustCompile(`[0-9]+`)

func withoutNumbers(text string) string { return numbers.ReplaceAllString(text, "0") }

func (d *Device) noteStatus(ctx context.Context, s fence.Shot, res proc.Result) {
	r, output := &d.last, withoutNumbers(string(res.Output))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.printed = ""
	switch {
	case res.Code == 0:
		r.printed, r.whenOn, r.whenOff, r.complaint = res.LastLine(), output, "", ""
	case res.Code == statusOff && output != r.whenOff:
		// The first run has both streams in one, because their order shows a broken program.
		if output != "" && output != r.whenOn {
			if again, err := d.run(ctx, s, "status", io.Discard); err == nil && again.Code == statusOff {
				res = again
			}
		}
		r.whenOff, r.complaint = output, res.LastLine()
		if r.repeatedIn(r.whenOn) { // such as a login banner
			r.complaint = ""
		}
	}
}

func (r *reading) repeatedIn(output string) bool {
	return strings.Contains(withoutNumbers(output), withoutNumbers(strings.TrimSuffix(r.complaint, "...")))
}

// noteOff drops the complaint if off has ended without repeating it.
func (r *reading) noteOff(res proc.Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.repeatedIn(string(res.Output)) {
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
	if d.last.printed == "" {
		return ""
	}
	return fmt.Sprintf("status printed %.80q, and its exit status 0 means on", d.last.printed)
}
