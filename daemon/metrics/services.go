package metrics

import "github.com/solevip/solevip/api"

var (
	serviceUp       = desc("solevip_service_up", "1 while a service of the group runs on the member. Not shown where that isn't known.", "group", "service", "node")
	serviceRestarts = desc("solevip_service_recent_restarts", "How often the member has restarted the service within the last ten minutes.", "group", "service", "node")
)

// services shows the items of a group on each member that has probed them.
func (g gauges) services(x api.Group) {
	for _, s := range x.Services {
		if s.Kind == api.ServiceAddresses {
			continue
		}
		for _, m := range s.Members {
			switch m.State {
			case api.ServiceRunning, api.ServiceStopped, api.ServiceChanging, api.ServiceFailed, api.ServiceInvalid:
				g.truth(serviceUp, m.State == api.ServiceRunning, x.Name, s.Name, m.Node)
				g.value(serviceRestarts, float64(m.Restarts), x.Name, s.Name, m.Node)
			}
		}
	}
}
