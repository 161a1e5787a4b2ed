package script

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// A script can add to its exit status with lines of the form "solevip: KIND: TEXT". These are the
// kinds.
const (
	loginRefused = "login-refused"
	locked       = "locked"
	warning      = "warning"
)

const (
	reportPrefix = "solevip: "
	reportLimit  = 500 // how much of a report is shown, in bytes
)

// report returns the text of the first report of a kind, or "".
func report(res proc.Result, kind string) string {
	for line := range strings.Lines(string(res.Output)) {
		if text, is := strings.CutPrefix(line, reportPrefix+kind+":"); is {
			return printable.Shorten(strings.TrimSpace(text), reportLimit)
		}
	}
	return ""
}

// failed is the reason that a script has reported, or else its exit status with its last line.
func failed(res proc.Result) error {
	if text := report(res, loginRefused); text != "" {
		return problem.Mark(problem.FenceLoginRefused, errors.New(text))
	}
	if text := report(res, locked); text != "" {
		return problem.Mark(problem.FenceLocked, errors.New(text))
	}
	if last := res.LastLine(); last != "" {
		return problem.Mark(problem.FenceProgramFailed, fmt.Errorf("exit status %d: %s", res.Code, last))
	}
	return problem.Mark(problem.FenceProgramFailed, fmt.Errorf("exit status %d", res.Code))
}

// Locked says why off would be refused for now, if the last reading of on reported that.
func (d *Device) Locked() string {
	text, _ := d.lock.Load().(string)
	return text
}

// Warning returns what the script reported in the last fence test. It doesn't run the script.
func (d *Device) Warning(context.Context) string {
	text, _ := d.warning.Load().(string)
	return text
}

// Stamp changes with the script and the files among its arguments, one of which may have the password.
func (d *Device) Stamp() (stamp string) {
	for _, name := range append([]string{d.o.Path}, d.o.Args...) {
		if !filepath.IsAbs(name) {
			continue
		}
		if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
			stamp += fmt.Sprintln(info.ModTime().UnixNano(), info.Size())
		}
	}
	return stamp
}
