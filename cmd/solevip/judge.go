package main

import (
	"context"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/proc"
)

// judgedAs is how a file is read for a node, by whoever reads it: what run makes of a file, check has made as well. A node that isn't named is
// any: what only it has may be missing here.
func judgedAs(ctx context.Context, node string, a *agents) config.Options {
	o := config.Options{
		Node: node, Files: config.NeedFiles, Machine: machine(node), AgentTime: a.time(ctx), CheckStart: proc.CheckStart,
		CheckAgent: a.check(ctx), CheckDevice: checkDevice, CheckProbe: checkProbe(node), CheckNotify: checkNotify(node),
	}
	o.CheckServerProbe = checkServerProbe
	if node == "" {
		o.Files = config.WarnFiles
	}
	return o
}
