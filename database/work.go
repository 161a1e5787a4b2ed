package database

import (
	"context"
	"errors"
)

// StandbyWatch is the primary's connection to its standby's server, for a switchover.
type StandbyWatch interface {
	// AwaitApplied returns as soon as the standby has applied all that the primary had committed at
	// the call. It waits until ctx ends, and fails earlier only if the standby can't be asked.
	AwaitApplied(ctx context.Context) error
	Close()
}

// Work is something that a client has begun on the primary.
type Work struct {
	// ID stays while it lasts, and differs for the session's next transaction.
	ID string
	// Session is for people, such as "session 17 of app@10.0.0.7". It has no statement.
	Session string
	// Backup says that it is a backup, and no write.
	Backup bool
	// End is the statement with which an administrator aborts it, or "".
	End string
}

// Holds is the reason why a switchover is refused while the work lasts.
func (w Work) Holds() error {
	if w.Backup {
		return errors.New("a switchover would abort the backup running in " + w.Session)
	}
	why := "the transaction in " + w.Session + " is still open"
	if w.End != "" {
		why += "; to abort it, run " + w.End + " on the primary"
	}
	return errors.New(why)
}
