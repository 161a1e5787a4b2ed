package postgresql

import (
	"context"
	"errors"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
)

// tryLogin logs in as a client does. A rejection says whether it would hit every role and database.
func (p *probe) tryLogin(ctx context.Context) error {
	err := p.pg.endpoint().TryLogin(ctx)
	rejected, is := errors.AsType[*database.LoginError](err)
	if !is {
		return err
	}
	l := dbstate.Logins{Result: dbstate.RefusesForGood, Why: rejected.Message}
	switch kept.Lacks(err) {
	case kept.SharedMemory:
		l.Result, l.Remedy = dbstate.RefusesUntilRestart, dbstate.RestartCures+". Let nothing delete its files in /dev/shm, such as logind's RemoveIPC"
	case kept.SharedFile:
		l.Remedy = "restore that file or its permissions, or rebuild this server; it may not start again without the file"
	case kept.Library:
		l.Remedy = "install the library, or remove it from session_preload_libraries and reload the database server"
		if !p.preloadsForAll(ctx, rejected.Message) {
			l.Result = dbstate.LoginFails
		}
	default:
		return err
	}
	rejected.Logins = l
	return err
}

// preloadsForAll reports whether a message names a library of the configuration file. One that is set
// for a role or a database doesn't concern other clients.
func (p *probe) preloadsForAll(ctx context.Context, message string) bool {
	for _, setting := range []string{"session_preload_libraries", "local_preload_libraries"} {
		list, err := p.pg.programs.Setting(ctx, setting)
		for name := range strings.SplitSeq(list, ",") {
			name = strings.TrimPrefix(strings.Trim(name, "\" \n"), "$libdir/")
			if err == nil && name != "" && strings.Contains(message, name) {
				return true
			}
		}
	}
	return false
}
