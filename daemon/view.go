package daemon

import (
	"time"

	"github.com/solevip/solevip/api"
)

// view is what this node knows at one moment. What it shows of nodes and groups, and what it
// answers to operators, follows from that alone. It is for use at once: the loop goes on to change
// what it points to.
type view struct {
	now time.Duration
	o   *Options
	ledger
	roster
	paths    paths
	watchdog *watchdog
	ended    api.Problem // why this node may do nothing more, if so
}

func (d *Daemon) view(now time.Duration) *view {
	var ended api.Problem
	if d.session != nil {
		ended = d.session.WhyEnded()
	}
	return &view{now, &d.o, d.ledger, d.roster, d.paths, d.watchdog, ended}
}
