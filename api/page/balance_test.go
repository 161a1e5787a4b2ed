package page

import (
	"testing"

	"github.com/solevip/solevip/api"
)

func TestANodeThatOnlyBalancesIsNoArbiter(t *testing.T) {
	v := newView(api.Status{VirtualServers: []api.VirtualServer{{Name: "www", RealServers: []api.RealServer{{State: api.ServerUp}}}}}, three)
	if got := v.Balanced()[0]; v.Lines[0].More != "" || got.mark != no || got.Servers[0].mark != yes {
		t.Errorf("%+v, %+v", v.Lines[0], got)
	}
}
