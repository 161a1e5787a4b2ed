package examine

import (
	"cmp"
	"fmt"
	"net"
	"slices"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/problem"
)

// MissingSources reports the addresses that a node must send adverts from, and this machine lacks.
// They are warnings, because the daemon starts without them, and waits until they appear.
func MissingSources(file, node string, conf config.Config) (mistakes config.Errors) {
	have, err := net.InterfaceAddrs()
	for _, g := range ownGroups(conf, node) {
		for _, in := range g.Instances {
			source := cmp.Or(in.UnicastAddresses[node], in.Source[node])
			if err != nil || !source.IsValid() || slices.ContainsFunc(have, func(a net.Addr) bool {
				ip, ok := a.(*net.IPNet)
				return ok && ip.IP.Equal(source.AsSlice())
			}) {
				continue
			}
			mistakes = append(mistakes, groupProblem(file, g.Name, problem.Problem{
				Code:   problem.OwnAddressMissing,
				What:   fmt.Sprintf("%s sends the adverts of VRID %d from %v, which is on no interface of this machine", node, in.VRID, source),
				Remedy: "write this machine's address under unicast_addresses or source; after an import, check which file became " + node,
			}))
		}
	}
	return mistakes
}
