package page

import (
	"cmp"

	"github.com/solevip/solevip/api"
)

type virtualServer struct {
	api.VirtualServer
	mark
	Servers []realServer
}

type realServer struct {
	api.RealServer
	mark
}

// Balanced returns the virtual servers with their marks.
func (v view) Balanced() (all []virtualServer) {
	marks := map[string]mark{api.ServerUp: yes, api.ServerDown: no, api.ServerUnknown: unknown}
	for _, s := range v.VirtualServers {
		shown := virtualServer{VirtualServer: s, mark: no}
		if s.Quorum {
			shown.mark = yes
		}
		for _, r := range s.RealServers {
			shown.Servers = append(shown.Servers, realServer{r, cmp.Or(marks[r.State], none)})
		}
		all = append(all, shown)
	}
	return all
}
