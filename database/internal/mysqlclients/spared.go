package mysqlclients

import (
	"cmp"
	"context"
	"slices"
)

const sparedQuery = `SELECT grantee FROM information_schema.user_privileges
	WHERE privilege_type IN ('SUPER', 'CONNECTION_ADMIN', 'CONNECTION ADMIN')`

// MaySkipInitConnect reports whether the server may spare any of some users its init_connect. In doubt
// it says yes: after an error, for any host of a user, and for an account with an active role.
func MaySkipInitConnect(ctx context.Context, c Conn, d Dialect, users []string) bool {
	if len(users) == 0 {
		return false
	}
	accounts, err1 := readAccounts(ctx, c, d)
	rows, err2 := c.Rows(ctx, sparedQuery)
	isSpared := map[string]bool{}
	for _, r := range rows {
		isSpared[r["grantee"]] = true
	}
	return cmp.Or(err1, err2) != nil || slices.ContainsFunc(accounts, func(a account) bool {
		return (a.user == "" || slices.Contains(users, a.user)) && (a.hasRole || isSpared[a.String()])
	})
}
