// Package host gets from the operating system what a daemon needs before it starts: exclusive
// locks, locked memory and real-time priority. It knows nothing of groups or of the ledger.
package host

import "errors"

// ErrInUse means that another daemon holds a lock.
var ErrInUse = errors.New("another solevip uses this directory")
