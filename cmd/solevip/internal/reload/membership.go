package reload

import (
	"github.com/solevip/solevip/api/outage"
	"github.com/solevip/solevip/config"
)

// Membership returns the members of each group in a configuration.
func Membership(conf config.Config) *outage.File {
	file := outage.NewFile()
	for _, g := range conf.Groups {
		file.Add(g.Name, g.Members, g.VIPs()...)
		if g.NodePort != 0 {
			file.AddNodePort(g.NodePort, g.Members)
		}
	}
	return file
}
