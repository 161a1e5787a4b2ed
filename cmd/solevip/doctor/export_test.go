package doctor

import (
	"github.com/solevip/solevip/api"
)

// Daemon is [Cluster] without the standings of other nodes.
func Daemon(s api.Status, command string, told []string) []Finding {
	return Cluster(s, command, told, nil)
}
