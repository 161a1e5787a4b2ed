package databases

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/transfer"
	"github.com/solevip/solevip/database/verify"
)

// connectComparisons lets a group's comparisons reach the other members. The service is built later.
func connectComparisons(o *daemon.Database, group string, peers func() *transfer.Service) {
	o.Remote = func(node string) verify.Source { return peers().Source(node, group) }
	o.VerifyOn = func(ctx context.Context, node string, r verify.Request, p transfer.Progress) (verify.Result, error) {
		return peers().Verify(ctx, node, group, r, p)
	}
}

// comparisons serves the comparisons of a group's other members, and refuses every other node.
type comparisons struct {
	self   string
	driver func(group, member string) (database.Driver, error)
	daemon func() *daemon.Daemon // nil during the start
}

func (c comparisons) openSource(group, node string) (verify.Source, error) {
	driver, err := c.driver(group, node)
	if err != nil {
		return nil, err
	}
	return driver.Source(), nil
}

func (c comparisons) verifyReplica(
	ctx context.Context, group, node string, r verify.Request, progress transfer.Progress,
) (verify.Result, error) {
	if _, err := c.driver(group, node); err != nil {
		return verify.Result{}, err
	}
	d := c.daemon()
	if d == nil {
		return verify.Result{}, fmt.Errorf("solevip on %s is still starting", c.self)
	}
	return d.VerifyReplica(ctx, group, r, progress)
}
