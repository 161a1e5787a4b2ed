package daemon

import (
	"fmt"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// lackedAddresses is the problem of a member whose file lacks addresses that the holder has up.
// Their clients would get no answer after a take-over.
func (v *view) lackedAddresses(g *group) []api.Problem {
	name := g.nameIn(v.record)
	in := v.record.Groups[name]
	if !g.o.Member || in.Holder.IsZero() || in.Holder.Node == v.o.Node || in.Addresses == (Group{Name: name}).unique() {
		return nil
	}
	lacked := arbiter.Without(in.Addresses, g.o.unique())
	if lacked == "" {
		return nil
	}
	return []api.Problem{{
		Code: problem.OtherFile, Group: g.o.Name, Node: v.o.Node, What: fmt.Sprintf("the file of %s does not give the group the address %s", v.o.Node, strings.Fields(lacked)[0]),
		Remedy: "use the same file on every node, and on one after the other", Command: problem.Solevip("reload"),
	}}
}
