package doctor

import (
	"strings"

	"github.com/solevip/solevip/internal/problem"
)

// NewBoot is what a new boot of this machine proves about the one before, by the groups that ask for proof.
type NewBoot struct {
	Virtual   bool     // a hypervisor runs it
	Known     bool     // something tells it from other machines
	Undecided []string // groups whose file leaves it to the machine
	Decided   []string // groups whose accept is written
}

// Judge says what is still to be decided.
func (n NewBoot) Judge() []Finding {
	const about = "machine"
	groups := strings.Join(n.Undecided, ", ")
	after := "so a reboot doesn't prove that the old system has stopped: after a crash of this node, the failover of " + groups + " always waits for fencing"
	choice := func(safe string) string {
		return "to keep that and end this warning, set accept: [released, power-off-verified, operator-attested] in group " + groups +
			"; add new-boot to that list, so that a reboot counts as fencing, only if " + safe
	}
	switch {
	case len(n.Undecided)+len(n.Decided) == 0:
		return nil
	case len(n.Undecided) == 0:
		return []Finding{passed(about, "each group's accept key decides whether a reboot counts as fencing")}
	case n.Virtual:
		return []Finding{fault(Warning, problem.NewBootUndecided, about, "is a virtual machine, which a hypervisor could start on a second host while it still runs, "+after,
			choice("the hypervisor never runs two instances"))}
	case !n.Known:
		return []Finding{fault(Warning, problem.NewBootUndecided, about, "has no unique, readable hardware UUID, "+after,
			choice("two machines never run as this node"))}
	}
	return []Finding{passed(about, "has a unique hardware UUID, so a reboot counts as fencing")}
}
