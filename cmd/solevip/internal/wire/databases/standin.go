package databases

import (
	"context"
	"io"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/db/dbstate"
)

// unreachable stands in for a server without a driver. That server may run and accept writes, so
// its state is unknown, and a demotion fails like every other step.
type unreachable struct{ why *database.LoginError }

func (u unreachable) Look(context.Context) dbstate.State               { return u.why.State() }
func (u unreachable) Complete(context.Context) (dbstate.State, error)  { return u.why.State(), u.why }
func (u unreachable) Start(context.Context, database.Role) error       { return u.why }
func (u unreachable) Pair(context.Context, dbstate.Peer) error         { return u.why }
func (u unreachable) Unpair(context.Context) error                     { return u.why }
func (u unreachable) Open(context.Context, bool) error                 { return u.why }
func (u unreachable) Close(context.Context, bool) error                { return u.why }
func (u unreachable) Reopen(context.Context) error                     { return u.why }
func (u unreachable) Kill(context.Context) error                       { return u.why }
func (u unreachable) Follow(context.Context, dbstate.Peer, bool) error { return u.why }
func (u unreachable) Send(context.Context, io.Writer) error            { return u.why }
func (u unreachable) ReadNote(context.Context) ([]byte, error)         { return nil, u.why }
func (u unreachable) WriteNote(context.Context, []byte) error          { return u.why }
func (u unreachable) Replace(context.Context, io.Reader) error         { return u.why }
