package databases

import (
	"context"
	"io"
	"net/netip"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/database/verify"
)

// unreachable is the driver of a server that wasn't found. To the keeper, that server rejects
// solevip's login. It may run and accept writes, so a demotion fails like every other step.
type unreachable struct {
	why   error
	state dbstate.State
}

func newUnreachable(cause error) unreachable {
	why := &database.LoginError{Message: cause.Error(), NotFound: true}
	return unreachable{why, why.State()}
}

// TestDisks finds no fault, because an error would be taken as proof of one.
func (u unreachable) TestDisks(context.Context) error { return nil }

func (u unreachable) Abilities() database.Abilities                     { return database.Abilities{} }
func (u unreachable) Stop()                                             {}
func (u unreachable) Check(context.Context) dbstate.State               { return u.state }
func (u unreachable) AwaitExit(context.Context) error                   { return u.why }
func (u unreachable) Stopped() dbstate.Stop                             { return dbstate.Stop{} }
func (u unreachable) HasReceived(context.Context, string) (bool, error) { return false, u.why }
func (u unreachable) Places(context.Context) (int, error)               { return 0, u.why }
func (u unreachable) FeedsRewind(context.Context) (bool, error)         { return false, u.why }
func (u unreachable) Start(context.Context, database.Role) error        { return u.why }
func (u unreachable) Environment(database.Role) string                  { return "" }
func (u unreachable) Trim(context.Context, string) error                { return u.why }
func (u unreachable) OverrideLimits(context.Context) error              { return u.why }
func (u unreachable) RestoreLimits(context.Context) error               { return u.why }
func (u unreachable) Shutdown(context.Context) error                    { return u.why }
func (u unreachable) Kill(context.Context) error                        { return u.why }
func (u unreachable) KillCommand() string                               { return "" }
func (u unreachable) Promote(context.Context, bool) error               { return u.why }
func (u unreachable) Flush(context.Context) error                       { return u.why }
func (u unreachable) Drain(context.Context) error                       { return u.why }
func (u unreachable) Demote(context.Context, bool) error                { return u.why }
func (u unreachable) UndoDemote(context.Context) error                  { return u.why }
func (u unreachable) StepDown(context.Context)                          {}
func (u unreachable) PrepareSwap(context.Context) error                 { return u.why }
func (u unreachable) PrepareStop(context.Context) error                 { return u.why }
func (u unreachable) Expect(dbstate.Expected)                           {}
func (u unreachable) Follow(context.Context, dbstate.Peer, bool) error  { return u.why }
func (u unreachable) EnableSync(context.Context, dbstate.Peer) error    { return u.why }
func (u unreachable) DisableSync(context.Context) error                 { return u.why }
func (u unreachable) Fix(context.Context) error                         { return u.why }
func (u unreachable) Upkeep(context.Context, dbstate.Task) error        { return u.why }
func (u unreachable) Send(context.Context, io.Writer) error             { return u.why }
func (u unreachable) Replace(context.Context, io.Reader) error          { return u.why }
func (u unreachable) IsTail(database.Errant, string) bool               { return false }
func (u unreachable) CheckReplace(context.Context) (string, error)      { return "", u.why }
func (u unreachable) Received() uint64                                  { return 0 }
func (u unreachable) Describe(context.Context) (any, error)             { return nil, u.why }
func (u unreachable) Restore(context.Context, database.Backup) error    { return u.why }
func (u unreachable) MarkGap(context.Context, string) error             { return u.why }
func (u unreachable) ReadRemovals() ([]string, error)                   { return nil, u.why }
func (u unreachable) AddRemoval(string)                                 {}
func (u unreachable) ReadNote(context.Context) ([]byte, error)          { return nil, u.why }
func (u unreachable) WriteNote(context.Context, []byte) error           { return u.why }
func (u unreachable) LoadKeys(context.Context, database.KeyLoad) error  { return u.why }

func (u unreachable) Progress(context.Context) (database.Progress, error) {
	return database.Progress{}, u.why
}

func (u unreachable) Sessions(context.Context) ([]dbstate.Session, error) {
	return nil, u.why
}

func (u unreachable) Census(context.Context, bool) (dbstate.Census, error) {
	return dbstate.Census{}, u.why
}

func (u unreachable) Backlog(context.Context) (dbstate.Backlog, error) {
	return dbstate.Backlog{}, u.why
}

func (u unreachable) LastHeartbeat(context.Context) (dbstate.Heartbeat, error) {
	return dbstate.Heartbeat{}, u.why
}

func (u unreachable) Unfinished(context.Context) ([]database.Work, error) {
	return nil, u.why
}

func (u unreachable) Jobs(context.Context) ([]dbstate.Job, error) { return nil, u.why }

func (u unreachable) Rehearse(context.Context, []dbstate.Client) ([]dbstate.Finding, error) {
	return nil, u.why
}

func (u unreachable) CatchUp(context.Context) (dbstate.State, error) {
	return u.state, u.why
}

func (u unreachable) OpenStandbyWatch(context.Context, dbstate.Peer) (database.StandbyWatch, error) {
	return nil, u.why
}

func (u unreachable) CommitHeartbeat(context.Context, dbstate.Heartbeat) (string, error) {
	return "", u.why
}

func (u unreachable) Admit(context.Context, string, netip.Addr, account.Message) (account.Message, error) {
	return account.Message{}, u.why
}

func (u unreachable) Renew(context.Context, io.Reader, database.Errant, string) error {
	return u.why
}

func (u unreachable) Contents(context.Context) ([]database.Content, error) {
	return nil, u.why
}

func (u unreachable) Cautions(context.Context, database.Plan) ([]dbstate.Problem, error) {
	return nil, u.why
}

func (u unreachable) Setup(context.Context, database.Plan) ([]database.Step, error) {
	return nil, u.why
}

func (u unreachable) Settings(context.Context) ([]database.Setting, error) {
	return nil, u.why
}

func (u unreachable) Logins(context.Context) (logincheck.Facts, error) {
	return logincheck.Facts{}, u.why
}

func (u unreachable) PlanAdoption(context.Context, []database.Setting) (database.Adoption, error) {
	return database.Adoption{}, u.why
}

func (u unreachable) Listening(context.Context) (database.Listening, error) {
	return database.Listening{}, u.why
}

func (u unreachable) PlanListening(context.Context, []string) ([]database.Step, error) {
	return nil, u.why
}

func (u unreachable) Detach(context.Context, bool) ([]database.Step, error) {
	return nil, u.why
}

func (u unreachable) Signals(context.Context, string) (dbstate.Signals, error) {
	return dbstate.Signals{}, u.why
}

// Source is never asked for, because the daemon serves no data of a server that wasn't found.
func (u unreachable) Source() verify.Source { return nil }

func (u unreachable) Greet(context.Context, dbstate.Peer, netip.AddrPort) dbstate.Greeting {
	return dbstate.Greeting{Failure: u.why.Error(), Untried: true}
}
