package postgresql

import (
	"context"

	"github.com/solevip/solevip/database/local"
)

// ReadNote implements [database.Server].
func (s *Server) ReadNote(context.Context) ([]byte, error) { return local.ReadFindings(s.pg.o.Data) }

// WriteNote implements [database.Server].
func (s *Server) WriteNote(_ context.Context, text []byte) error {
	return local.WriteFindings(s.pg.o.Data, text)
}
