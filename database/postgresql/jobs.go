package postgresql

import (
	"context"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/jobs"
)

// Jobs implements [database.Probe].
func (p *probe) Jobs(ctx context.Context) ([]dbstate.Job, error) {
	c, err := p.conns.session(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	sessions, err := c.Rows(ctx, jobs.Query)
	return jobs.Recognize(sessions), err
}
