package dbstatus

import (
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
)

// Comparisons has a line for each replica that compares its data with the primary's by itself.
func Comparisons(g api.Group) (lines []string) {
	for _, n := range g.Database.Nodes {
		v := n.Verification
		if v == nil || g.Database.Primary == "" {
			continue
		}
		var parts []string
		if v.Differs {
			parts = append(parts, "different from the primary's")
		}
		if at, err := time.Parse(time.RFC3339, v.EqualAt); err == nil {
			parts = append(parts, "last found equal at "+at.Local().Format(time.DateTime+" MST"))
		} else if !v.Differs {
			parts = append(parts, "not fully compared with the primary's yet")
		}
		if v.Running {
			parts = append(parts, fmt.Sprintf("comparing, %d%% done", v.Percent))
		}
		if v.Failed != "" {
			parts = append(parts, "the last comparison did not finish: "+v.Failed)
		}
		lines = append(lines, "data on "+n.Node+": "+strings.Join(parts, "; "))
	}
	return lines
}
