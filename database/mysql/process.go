package mysql

import (
	"context"
	"errors"
	"fmt"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// process starts and kills the server.
type process struct {
	host  *mysqlbase.Host
	db    connections
	files dataDir
	probe *probe
}

func (p *process) Start(ctx context.Context, _ database.Role) error {
	if p.host.Gone() {
		if err := p.launch(ctx); err != nil {
			return err
		}
	}
	err := mysqlbase.Until(ctx, func() (bool, error) {
		_, err := p.db.variables(ctx)
		if err != nil && p.host.Gone() {
			return true, errors.New("the database server exited; see its error log")
		}
		return err == nil || mysqlbase.Rejected(err), err
	})
	if err != nil {
		return err
	}
	return p.files.removeOldData()
}

func (p *process) launch(ctx context.Context) error {
	if err := p.files.exchange().Fix(); err != nil {
		return fmt.Errorf("restore the old data directory after an interrupted rebuild: %w", err)
	}
	if err := p.files.matchLogs(); err != nil {
		return err
	}
	return p.host.Launch(ctx, "--super-read-only=ON", "--skip-replica-start=ON")
}

func (p *process) TestDisks(ctx context.Context) error {
	return p.host.TestDisks(ctx, p.probe.lastFacts().set)
}

// Environment is empty: the server starts alike in every role, with the settings that it persisted.
func (*process) Environment(database.Role) string { return "" }
