package daemon

import (
	"slices"

	"github.com/solevip/solevip/api"
)

// Balancer runs virtual servers beside the daemon, which only shows them. It must not block.
type Balancer interface {
	Status() []api.VirtualServer
	Warnings() []string
}

// stillServers are virtual servers without what every connection changes.
func stillServers(all []api.VirtualServer) []api.VirtualServer {
	all = slices.Clone(all)
	for i, v := range all {
		all[i].RealServers = nil
		for _, r := range v.RealServers {
			all[i].RealServers = append(all[i].RealServers, api.RealServer{Address: r.Address, State: r.State, Weight: r.Weight})
		}
	}
	return all
}
