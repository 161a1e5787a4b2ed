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
	// An upgrade may have moved the group away from the server that the clients trust.
	const remedy = "if the clients trust the files of %s instead, switch over to it first; otherwise run on %[1]s"
	w.Remedy, w.Command = fmt.Sprintf(remedy, m.Node), problem.Solevip("db", "init", c.Name)
	return missing, w
}
