package arbiter

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// FailedCheck is a health check that is bad on a member, or lowers its priority. The beats carry these
// with the ranks, so that every node shows the same. No rule of the ledger reads them.
type FailedCheck struct {
	Name, Why string
	Weighted  bool
	// Replica says that the check selects the primary, and has found a healthy replica.
	Replica bool
	// Primary says that the check selects a replica, and has found a healthy primary.
	Primary bool
}

// FindsOtherRole reports whether the check fails only because of its healthy server's role.
func (c FailedCheck) FindsOtherRole() bool { return c.Replica || c.Primary }

// checksSuffix follows the group's name in a further line of [Node.Ranks]. No name has a space, so
// older releases never look that line up, and it sorts directly after the group's own.
const checksSuffix = " checks"

// failedCheckFields is how many fields of that line describe one check.
const failedCheckFields = 5

// A beat that outgrows a request renews no lease. So once the text has allChecksUpTo bytes, a group
// reports only one check, and from anyCheckUpTo on it reports none.
const allChecksUpTo, anyCheckUpTo = 16 << 10, 128 << 10

// writeFailedChecks writes a group's line, if it needs one. fit shortens a reason.
func writeFailedChecks(out *strings.Builder, group string, all []FailedCheck, fit func(string) string) {
	if len(all) == 0 || out.Len() > anyCheckUpTo {
		return
	}
	if out.Len() > allChecksUpTo {
		first := max(0, slices.IndexFunc(all, func(c FailedCheck) bool { return !c.FindsOtherRole() }))
		all = all[first : first+1]
	}
	out.WriteString(group + checksSuffix)
	for _, c := range all {
		fmt.Fprintf(out, "\t%s\t%t\t%t\t%t\t%s", Brief(c.Name), c.Weighted, c.Replica, c.Primary, fit(c.Why))
	}
	out.WriteByte('\n')
}

// FailedChecks are the node's for a group, as of its last beat. Release 0.5.0 reports none.
func (n Node) FailedChecks(group string) (all []FailedCheck) {
	line := searchLines(n.Ranks, group+checksSuffix)
	if line == "" {
		return nil
	}
	for f := range slices.Chunk(strings.Split(line, "\t"), failedCheckFields) {
		if len(f) == failedCheckFields {
			weighted, _ := strconv.ParseBool(f[1]) // anything else is false
			replica, _ := strconv.ParseBool(f[2])
			primary, _ := strconv.ParseBool(f[3])
			all = append(all, FailedCheck{
				Name: f[0], Weighted: weighted, Replica: replica, Primary: primary, Why: f[4],
			})
		}
	}
	return all
}
