package dbstatus

import (
	"fmt"
	"time"

	"github.com/solevip/solevip/api"
)

// Comparisons has a line for each replica that compares its data with the primary's by itself.
func Comparisons(g api.Group) (lines []string) {
	for _, n := range g.Database.Nodes {
		v := n.Verification
		if v == nil {
			continue
		}
		line := "data on " + n.Node + ": not found equal to the primary's yet"
		if at, err := time.Parse(time.RFC3339, v.EqualAt); err == nil {
			line = "data on " + n.Node + ": last found equal at " + at.Local().Format(time.DateTime+" MST")
		}
		if v.Running {
			line += fmt.Sprintf("; comparing, %d%% done", v.Percent)
		}
		if v.Failed != "" {
			line += "; the last comparison did not finish: " + v.Failed
		}
		lines = append(lines, line)
	}
	return lines
}
