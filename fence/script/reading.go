package script

import (
	"fmt"
	"strings"

	"github.com/solevip/solevip/internal/host/proc"
)

// Doubt says why a reading of off counts only after a successful off. A status such as
// "curl ... | grep -q on || exit 2" also reports off when its device is unreachable.
func (d *Device) Doubt() string {
	if d.o.OffMustSucceed {
		return "off has not succeeded (off_must_succeed)"
	}
	return ""
}

// noteStatus records a run of status for [Device.Remark].
func (d *Device) noteStatus(res proc.Result) {
	line := ""
	if res.Code == 0 {
		line = res.LastLine()
	}
	d.printed.Store(line)
}

// Remark quotes what status printed when it last reported on.
func (d *Device) Remark() string {
	line, _ := d.printed.Load().(string)
	if line == "" || strings.HasPrefix(line, reportPrefix) {
		return ""
	}
	return fmt.Sprintf("status printed %.80q, and its exit status 0 means on", line)
}
