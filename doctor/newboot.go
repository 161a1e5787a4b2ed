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
	after := "so a reboot doesn't count as fencing: after a crash, the failover of " + groups +
		" waits until another member has confirmed this machine powered off, or has powered it off (a database's last primary is then powered on again)"
	switch {
	case len(n.Undecided)+len(n.Decided) == 0:
		return nil
	case len(n.Undecided) == 0:
		return []Finding{passed(about, "each group's accept key decides whether a reboot counts as fencing")}
	case n.Virtual:
		return []Finding{fault(Warning, problem.NewBootUndecided, about, "is a virtual machine, and a hypervisor could start a second instance while the first still runs, "+after,
			"write accept for "+groups+": with new-boot if the hypervisor never does that, or proves the old host off first, else without")}
	case !n.Known:
		return []Finding{fault(Warning, problem.NewBootUndecided, about, "has no unique, readable hardware UUID, "+after,
			"write accept for "+groups+": with new-boot if nobody starts another machine as this node while it may run")}
	}
	return []Finding{passed(about, "has a unique hardware UUID, so a reboot counts as fencing")}
}
