package doctor

import (
	"strings"

	"github.com/solevip/solevip/internal/problem"
)

// LoneBMC warns of the nodes that can't be fenced without their own BMC.
func LoneBMC(nodes []string) []Finding {
	if len(nodes) == 0 {
		return nil
	}
	return []Finding{fault(Warning, problem.LoneBMC, "fencing",
		"only a BMC fences "+strings.Join(nodes, ", ")+", and a BMC loses power with its machine: the VIP then stays down until an operator confirms the fence",
		"add a switched PDU as a second level, or a watchdog with watchdog-assumed in the group's accept")}
}
