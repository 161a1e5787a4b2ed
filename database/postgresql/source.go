package postgresql

import (
	"context"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/versions"
	"github.com/solevip/solevip/database/verify"
)

// Signals reports nothing, because a standby's files follow the primary's byte by byte.
func (*probe) Signals(context.Context, string) (dbstate.Signals, error) {
	return dbstate.Signals{}, nil
}

// Source implements [database.Verifier].
func (p *probe) Source() verify.Source {
	return versions.Source{Server: p.pg.endpoint(), Heartbeat: heartbeatRow}
}
