// Package lockout locks the account of a simulated device after wrong passwords.
//
// It owns the rule that IPMI's bad password threshold and Redfish's AccountService share: failures
// count until a login succeeds or a quiet time has passed. It knows no protocol.
package lockout

import (
	"sync"
	"time"
)

// Account counts failed logins. A nil account is never locked.
type Account struct {
	Threshold  int
	ResetAfter time.Duration // since the last failure
	Duration   time.Duration // of a lock

	mu               sync.Mutex
	count, all, shut int
	last, until      time.Time
}

// Supermicro has the strictest of the common settings.
func Supermicro() *Account {
	return &Account{Threshold: 3, ResetAfter: 5 * time.Minute, Duration: 5 * time.Minute}
}

// Locked reports whether even the right password is refused now.
func (a *Account) Locked() bool {
	if a == nil {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return time.Now().Before(a.until)
}

// Fail counts a refused login.
func (a *Account) Fail() {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Since(a.last) >= a.ResetAfter {
		a.count = 0
	}
	a.count, a.all, a.last = a.count+1, a.all+1, time.Now()
	if a.count >= a.Threshold {
		a.count, a.shut, a.until = 0, a.shut+1, a.last.Add(a.Duration)
	}
}

// Succeed counts an accepted login.
func (a *Account) Succeed() {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.count = 0
}

// Totals returns how many logins were refused, and how often the account was locked.
func (a *Account) Totals() (refused, locks int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.all, a.shut
}
