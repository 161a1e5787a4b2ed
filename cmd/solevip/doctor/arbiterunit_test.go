package doctor

import (
	"strings"
	"testing"
)

func TestTheArbitersUnit(t *testing.T) {
	const shown = `Id=solevip-arbiter.service
LoadState=loaded
UnitFileState=enabled
ControlGroup=/system.slice/solevip-arbiter.service
Restart=always
KillMode=mixed
RuntimeDirectoryPreserve=no
OOMScoreAdjust=-900
User=solevip-arbiter
`
	for _, row := range []struct {
		name, old, new string
		node           Node
		want           string
	}{
		{"as shipped", "", "", Node{}, "ok service: solevip-arbiter.service is set up correctly"},
		{"not at boot", "=enabled", "=disabled", Node{}, "warning service: the daemon isn't started at boot (UnitFileState is disabled); systemctl enable solevip-arbiter"},
		{"a rule of both units", "Restart=always", "Restart=no", Node{}, "warning service: the daemon isn't restarted after a crash..."},
		{"enabled while the members' unit ran", "slice/solevip-arbiter", "slice/solevip", Node{}, "warning service: the daemon was started by the members' unit, so it still runs as root..."},
		{"on a member", "", "", Node{Member: true}, "problem service: solevip-arbiter.service is enabled on a member..."},
	} {
		t.Run(row.name, func(t *testing.T) { says(t, Unit(strings.Replace(shown, row.old, row.new, 1), row.node, 0), row.want) })
	}
}
