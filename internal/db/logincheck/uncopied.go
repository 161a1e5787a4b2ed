package logincheck

import (
	"fmt"

	"github.com/solevip/solevip/internal/problem"
)

// uncopied returns what db init would copy to a replica, with the warning if that is anything.
func (c comparison) uncopied(m member) (Copy, Warning) {
	primary, plan := c.members[0], PlanCopy
	if c.MakesCertificates {
		plan = PlanSetup
	}
	missing := plan(m.Facts, primary.Facts, c.now)
	if missing.IsEmpty() || m.Node == primary.Node || c.ReplicationVerifies {
		return Copy{}, Warning{}
	}
	const what = "clients that verify the server can't log in on %s: it lacks the generated %s of %s"
	w := Warning{Code: problem.KeysNotCopied, What: fmt.Sprintf(what, m.Node, missing, primary.Node)}
	w.Remedy, w.Command = "to copy that, run on "+m.Node, problem.Solevip("db", "init", c.Name)
	return missing, w
}
