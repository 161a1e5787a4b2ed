package network

import (
	"maps"
	"testing"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/vip"
)

func TestNodePortsLeadToTheLocatedServer(t *testing.T) {
	for located, want := range map[uint16]map[string]vip.NodePort{
		5433: {"orders": {Port: 5000, Server: 5433}, "readers": {Port: 5001, Server: 5433}},
		5001: {"orders": {Port: 5000, Server: 5001}}, // the server's own port is never guarded
	} {
		conf := config.Config{Groups: []config.Group{
			{Name: "readers", Members: []string{"db1"}, NodePort: 5001, Reads: "orders"},
			{Name: "orders", Members: []string{"db1"}, NodePort: 5000, Database: &config.Database{Port: located}},
		}}
		if got := NodePorts(conf, "db1"); !maps.Equal(got, want) {
			t.Errorf("server at %d: got %v, want %v", located, got, want)
		}
	}
}
