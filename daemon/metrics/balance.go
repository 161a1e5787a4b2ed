package metrics

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/solevip/solevip/api"
)

var (
	virtualActive = desc("solevip_virtual_server_active", "1 while this node holds the virtual server's group, or it has none.", "virtual_server", "group")
	virtualQuorum = desc("solevip_virtual_server_quorum", "1 while enough real servers are healthy.", "virtual_server")

	realState  = realDesc("solevip_real_server_state", "1 for the state of the real server.", "state")
	realWeight = realDesc("solevip_real_server_weight", "The real server's weight in the kernel; 0 when it isn't there.")
	realOpen   = realDesc("solevip_real_server_open_connections", "Connections in the kernel's table, synchronised ones included.", "state")
	realTotal  = realDesc("solevip_real_server_connections_total", "Connections that this node sent to the real server.")
	realBytes  = realDesc("solevip_real_server_bytes_total", "Bytes from clients (in), and to them (out, with NAT only).", "direction")
	realCheck  = realDesc("solevip_real_server_check_ok", "1 while a check of the real server is good.", "check")

	realStates = []string{api.ServerUp, api.ServerDown, api.ServerUnknown, api.ServerStandby, api.ServerDraining}
)

func realDesc(name, help string, labels ...string) *prometheus.Desc {
	return desc(name, help, append([]string{"virtual_server", "real_server", "sorry"}, labels...)...)
}

func (g gauges) virtualServers(all []api.VirtualServer) {
	for _, v := range all {
		g.truth(virtualActive, v.Active, v.Name, v.Group)
		g.truth(virtualQuorum, v.Quorum, v.Name)
		shown := map[[3]string]bool{} // a server may drain in one service and serve in another
		for _, r := range v.RealServers {
			if labels := [3]string{v.Name, r.Address, strconv.FormatBool(r.Sorry)}; !shown[labels] {
				shown[labels] = true
				g.realServer(r, labels[:])
			}
		}
	}
}

func (g gauges) realServer(r api.RealServer, labels []string) {
	count := func(d *prometheus.Desc, n uint64, more ...string) {
		g <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(n), append(labels, more...)...)
	}
	g.one(realState, realStates, r.State, labels...)
	g.value(realWeight, float64(r.Weight), labels...)
	g.value(realOpen, float64(r.ActiveConnections), append(labels, "active")...)
	g.value(realOpen, float64(r.InactiveConnections), append(labels, "inactive")...)
	count(realTotal, r.Connections)
	count(realBytes, r.BytesIn, "in")
	count(realBytes, r.BytesOut, "out")
	for _, c := range r.Checks {
		g.truth(realCheck, c.State == "good", append(labels, c.Name)...)
	}
}
