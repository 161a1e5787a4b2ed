package wire

import (
	"cmp"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon"
)

// Inspect adds a source of problems to the daemon's status. They are its node's, unless they name another.
func Inspect(o *daemon.Options, find func() []api.Problem) {
	node, others := o.Node, o.Inspect
	o.Inspect = func() (all []api.Problem) {
		for _, p := range find() {
			p.Node = cmp.Or(p.Node, node)
			all = append(all, p)
		}
		if others != nil {
			all = append(all, others()...)
		}
		return all
	}
}
