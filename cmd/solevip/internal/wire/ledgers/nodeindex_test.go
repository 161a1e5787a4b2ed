package ledgers

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
)

func TestTheMachineOfASeatAmongFullHostNames(t *testing.T) {
	env := startup.Env{Node: "db1.example.com"}
	env.Conf.Cluster.Nodes = []config.Node{{Name: "db1.example.com"}, {Name: "db2.east.example.com"}, {Name: "db2.west.example.com"}}
	for name, want := range map[string]string{
		"db1": "db1.example.com", "DB2.west.example.com": "db2.west.example.com", "localhost.localdomain": "db1.example.com", "db2": "", "db1.example.net": "",
	} {
		if got := newNodeIndex(env.Conf, env.Node).nodeAt(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

func TestTheMachineOfASeat(t *testing.T) {
	env := startup.Env{Node: "db1"}
	env.Conf.Cluster.Nodes = []config.Node{{Name: "db1", Address: netip.MustParseAddr("198.51.100.1")}, {Name: "db2", Address: netip.MustParseAddr("2001:db8::2")}}
	for names, want := range map[string]string{
		"2001:DB8:0::2": "db2", "::ffff:198.51.100.1": "db1", "DB2.example.com": "db2", "127.0.0.3": "db1", "localhost": "db1",
		"198.51.100.9 etcd1": "", "198.51.100.9 db2": "db2", "198.51.100.1 db2": "db1", "db22": "",
	} {
		if got := newNodeIndex(env.Conf, env.Node).nodeAt(strings.Fields(names)...); got != want {
			t.Errorf("%s is %q, want %q", names, got, want)
		}
	}
}
