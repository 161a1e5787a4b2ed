package mysqlbase

import (
	"context"
	"slices"
	"strings"
)

// Lock is a kind of lock that backups take on the whole server.
type Lock struct {
	// Holders is a query for the ids of the sessions that hold it, or wait for it. The server may
	// lack that table, or leave it empty.
	Holders string
	// Probe finds out in any case whether it is held, and leaves nothing behind.
	Probe func(context.Context, *Session) (held bool, err error)
}

// Blocked is a [Lock.Probe] by statements that wait for the lock. Their table need not exist.
func Blocked(statements ...string) func(context.Context, *Session) (bool, error) {
	return func(ctx context.Context, c *Session) (bool, error) {
		err := c.Do(ctx, statements...)
		if Is(err, ErrLockWait) || Missing(err) {
			return !Missing(err), nil
		}
		c.spent = c.spent || err != nil && !Refused(err) // it may have got the lock, and not released it
		return false, err
	}
}

// holders finds the clients that hold a lock, or else those that may. It may be held although there are none.
func (c *Session) holders(ctx context.Context, l Lock, clients []thread) (out []thread, held bool, err error) {
	if out = c.shown(ctx, l.Holders, clients); len(out) > 0 {
		return out, true, nil
	}
	if held, err = l.Probe(ctx, c); !held {
		return nil, false, err
	}
	return c.mayBackUp(ctx, clients), true, nil
}

// shown are the clients that a query names by id. Without an answer there are none.
func (c *Session) shown(ctx context.Context, query string, clients []thread) []thread {
	rows, _ := c.Rows(ctx, query)
	return those(clients, func(t thread) bool {
		return slices.ContainsFunc(rows, func(r map[string]string) bool { return r["id"] == t.id })
	})
}

// mayBackUp are the clients whose account has a right to lock the server, other than by a role.
func (c *Session) mayBackUp(ctx context.Context, clients []thread) []thread {
	rows, _ := c.Rows(ctx, "SELECT grantee FROM information_schema.user_privileges WHERE privilege_type IN ('RELOAD', 'FLUSH_TABLES', 'BACKUP_ADMIN')") // it is only a guess
	return those(clients, func(t thread) bool {
		return slices.ContainsFunc(rows, func(r map[string]string) bool { return strings.HasPrefix(r["grantee"], "'"+t.user+"'@") })
	})
}

// Backup names the session that holds a lock, or is "" while none does. It doesn't guess, so the
// text stays while the lock does.
func (h *Host) Backup(ctx context.Context, c *Session, l Lock) (string, error) {
	if held, err := l.Probe(ctx, c); !held {
		return "", err
	}
	_, clients, err := h.threads(ctx, c)
	return oneOf(c.shown(ctx, l.Holders, clients)), err
}

// oneOf names the session that holds a lock, as far as the server shows it.
func oneOf(suspects []thread) string {
	var names []string
	for _, t := range suspects[:min(len(suspects), 3)] {
		names = append(names, t.String())
	}
	if len(suspects) == 0 || len(suspects) > len(names) {
		names = append(names, "another session")
	}
	return strings.Join(names, " or ")
}
