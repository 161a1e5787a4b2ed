package doctor

import (
	"testing"

	"github.com/solevip/solevip/api"
)

// A machine that has addresses of several groups is one problem.
func TestContested(t *testing.T) {
	old := func(address string) api.AddressConflict {
		return api.AddressConflict{Address: address, Interface: "eth0", MAC: "02:00:00:00:00:99"}
	}
	s := api.Status{Node: "db1", Version: "1", Groups: []api.Group{
		{Name: "web", Protection: "vrrp", Up: true,
			Contested: []api.AddressConflict{old("10.0.0.100"), old("10.0.0.101")}},
		{Name: "mail", Protection: "vrrp", Contested: []api.AddressConflict{{Address: "10.0.0.102", Interface: "eth0", MAC: "02:00:00:00:00:98"}}},
	}}
	s.Warnings = []string{ // in the words of 0.2.0
		"group web is contested: another machine has 10.0.0.100 (MAC address 02:00:00:00:00:99, on eth0), too, and clients reach one or the other; take the address away there",
		"group web is contested: another machine has 10.0.0.101 (MAC address 02:00:00:00:00:99, on eth0), too, and clients reach one or the other; take the address away there",
		"group mail is contested: another machine has 10.0.0.102 (MAC address 02:00:00:00:00:98, on eth0), so it is not claimed; take the address away there, or claim it nevertheless: solevip switchover mail --force",
	}
	says(t, Daemon(s, "1", nil),
		"ok daemon: runs as db1",
		"problem group web: another host has 10.0.0.100 (MAC address 02:00:00:00:00:99, on eth0), too, and clients reach one or the other; that host has 1 more of the cluster's VIPs; remove the VIP from that host",
		"problem group mail: another host has 10.0.0.102 (MAC address 02:00:00:00:00:98, on eth0), so the VIP is not brought up; remove the VIP from that host, or bring it up anyway: solevip switchover mail --force",
	)
}
