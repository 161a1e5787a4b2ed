// Package mysqlclients rehearses on a MariaDB or MySQL server what the primary's clients would meet
// there. It has no client's password or address, so it repeats the server's decisions from the server's
// accounts and settings. Every member rehearses the same clients, and a finding that the primary has too
// cancels out. So a rule that is modelled too strictly raises no alarm.
//
// It ignores the blocks that a promotion lifts: see package mysqlblocks.
package mysqlclients

import (
	"cmp"
	"context"
	"slices"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/rehearsal"
	"github.com/solevip/solevip/internal/problem"
)

// Conn is an administrator's session. A row has its columns by their names, in lower case.
type Conn interface {
	Rows(ctx context.Context, query string, args ...any) ([]map[string]string, error)
}

// Rehearsal remembers the results of its costly parts. It is for one goroutine.
type Rehearsal struct {
	Dialect Dialect
	// OffersTLS is a query that returns a row if the server does.
	OffersTLS string
	// LookUp resolves an address as the server would: see [SystemLookUp].
	LookUp LookUp
	// ErrorNumber returns the number of an error of the server, or 0.
	ErrorNumber func(error) uint16

	names     nameCache
	tempFiles rehearsal.Survey
}

// LogIn finds what would refuse the clients. Plugins has the status of each plugin.
func (r *Rehearsal) LogIn(
	ctx context.Context, c Conn, clients []dbstate.Client, plugins map[string]string,
) ([]dbstate.Finding, error) {
	accounts, err := readAccounts(ctx, c, r.Dialect)
	if err != nil {
		return nil, err
	}
	found := r.findMissingPlugins(accounts, plugins)
	if len(clients) == 0 {
		return found, nil
	}
	s := &server{dialect: r.Dialect, accounts: accounts}
	if err := cmp.Or(s.readSettings(ctx, c, r.OffersTLS, clients), s.readDatabases(ctx, c, clients)); err != nil {
		return nil, err
	}
	if s.names, err = r.names.resolve(ctx, r.LookUp, s, clients); err != nil {
		return nil, err
	}
	if err := s.readGrants(ctx, c, clients); err != nil {
		return nil, err
	}
	return slices.Concat(rehearsal.Routes(clients), found, s.findRefusals(clients)), nil
}

// findMissingPlugins covers all accounts, also those of clients that come too rarely to be listed. A copy
// brings the accounts, but not the options that load their plugins.
func (r *Rehearsal) findMissingPlugins(accounts []account, plugins map[string]string) (found []dbstate.Finding) {
	seen := map[string]bool{"mysql_no_login": true}
	for _, a := range accounts {
		for _, plugin := range a.plugins {
			if !a.isLocked && plugins[plugin] != "ACTIVE" && !seen[plugin] {
				seen[plugin] = true
				found = append(found, rehearsal.Lacks(problem.LoginPluginMissing, "plugin "+plugin,
					"accounts such as "+a.user+" can't log in, because the plugin "+plugin+" is not loaded",
					r.Dialect.loadPlugin(plugin)))
			}
		}
	}
	return found
}
