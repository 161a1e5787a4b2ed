package doctor

import (
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// VirtualTTL is the ttl that is advised for virtual machines.
const VirtualTTL = 10 * time.Second

// LoneBMC warns of the nodes that can't be fenced without their own BMC.
func LoneBMC(nodes []string) []Finding {
	if len(nodes) == 0 {
		return nil
	}
	return []Finding{fault(Warning, problem.LoneBMC, "fencing",
		"only a BMC fences "+strings.Join(nodes, ", ")+", and a BMC loses power with its machine: the VIP then stays down until an operator confirms the fence",
		"add a switched PDU as a second level, or a watchdog with watchdog-assumed in the group's accept")}
}

// PauseTolerance judges the ttl of a virtual machine that may hold a protected group.
func PauseTolerance(ttl time.Duration, fenced bool) Finding {
	effect := "moves this node's groups"
	if fenced {
		effect = "gets the holder fenced"
	}
	what := fmt.Sprintf("is %v, and this is a virtual machine: a longer pause, as in a snapshot or a live migration, %s", ttl, effect)
	if ttl >= VirtualTTL {
		return passed("ttl", what)
	}
	return fault(Warning, problem.TTLShortForVM, "ttl", what,
		fmt.Sprintf("set ledger.ttl: %v on all nodes; the failover after a crash then takes up to %v longer", VirtualTTL, VirtualTTL-ttl))
}
