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
	after := "so its new boot proves nothing: after a crash another member must read its power off, or cut it once more, before " + groups +
		" is taken (a database's last writer is then switched on again)"
	switch {
	case len(n.Undecided)+len(n.Decided) == 0:
		return nil
	case len(n.Undecided) == 0:
		return []Finding{passed(about, "what its new boot proves is decided by each group's accept")}
	case n.Virtual:
		return []Finding{fault(Warning, problem.NewBootUndecided, about, "is virtual, and may be started on another host while it runs on, "+after,
			"write accept for "+groups+": with new-boot if the hypervisor never does that, or proves the old host off first, else without")}
	case !n.Known:
		return []Finding{fault(Warning, problem.NewBootUndecided, about, "has no number in its firmware that no other has, or it can't be read here, "+after,
			"write accept for "+groups+": with new-boot if nobody starts another machine as this node while it may run")}
	}
	return []Finding{passed(about, "can be told from other machines, so its new boot frees what the old one had")}
}
