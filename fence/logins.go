package fence

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// Devices lock an account after as few as three refused logins; README.md lists their rules. Some
// forget a refusal after five or ten quiet minutes, and others keep it for an hour.
const (
	shortLoginPause = 11 * time.Minute
	longLoginPause  = 66 * time.Minute
	// spareDelay keeps a failover's last quick attempt for when a device's brief fault has passed.
	spareDelay = 10 * time.Second
)

// failover is what the ledger has of the failover that needs a shot's target off.
type failover struct {
	suspect string   // "" if there is no failover
	refused []string // the devices that have refused some node's login in it
}

// WithFailover returns the shot with the boot of its target that a group waits for, and the devices
// that have already refused a login in a fence of that boot.
func (s Shot) WithFailover(suspect string, refused []string) Shot {
	s.failover = failover{suspect, refused}
	return s
}

// ShareLogins says that several nodes log in to the plan's devices, and which of them this one is,
// from 0. They then retry a refused login at different times. It must be called before the plan is
// used.
func (p *Plan) ShareLogins(rank, nodes int) {
	for _, l := range p.levels {
		for _, d := range l.devices {
			d.logins.rank, d.logins.others = rank, nodes-1
		}
	}
}

// RetryLogins lets each device that has refused its login be tried once more, for an operator.
func (p *Plan) RetryLogins() {
	for _, l := range p.levels {
		for _, d := range l.devices {
			d.logins.endPause()
		}
	}
}

// refusedLogin is a refusal that pauses the logins to its device.
type refusedLogin struct {
	error
	next time.Time
}

func (e *refusedLogin) Unwrap() error { return e.error }

func (e *refusedLogin) nextAttempt() string {
	return "next attempt at " + e.next.UTC().Format("15:04 MST")
}

// loginLimiter keeps a refused login from being repeated so often that the device locks the account.
// Every call of a device passes through it.
type loginLimiter struct {
	rank, others int

	mu      sync.Mutex
	refusal error     // nil while logins work
	next    time.Time // the end of the pause
	// spare allows a fence one more attempt. A first refusal may be a fault of the device, and must
	// not block a failover for the whole pause.
	spare   bool
	spareAt time.Time // a failover makes no attempt before
	suspect string    // the failover that has had its attempt
	stamp   string    // of the device's files at the refusal
}

// stampOf changes when a device that reads its password at each call may have a new one.
func stampOf(d Device) string {
	if s, is := d.(interface{ Stamp() string }); is {
		return s.Stamp()
	}
	return ""
}

// try runs one call of a device, unless its logins are paused.
func (l *loginLimiter) try(d Device, s Shot, call func() error) error {
	stamp, recorded := stampOf(d), slices.Contains(s.failover.refused, d.Name())
	if err := l.admit(s, stamp, recorded); err != nil {
		return err
	}
	err := call()
	if cause, _ := problem.FenceCauseOf(0, "", err); cause.Code == problem.FenceLoginRefused {
		return l.refuse(s, stamp, recorded, err)
	}
	return err
}

// admit returns the last refusal during a pause. recorded says that the ledger has a refusal in the
// shot's failover.
func (l *loginLimiter) admit(s Shot, stamp string, recorded bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.failover.suspect == "" {
		l.suspect = ""
	}
	next := l.next
	switch isNew := s.failover.suspect != l.suspect; {
	case l.refusal == nil || stamp != l.stamp:
		l.refusal = nil
		return nil
	case l.next.IsZero(): // an operator has ended the pause
		return nil
	case isNew && recorded: // another node has made this failover's attempt
		l.suspect, l.spare, l.next = s.failover.suspect, false, time.Now().Add(l.shortPause())
		next = l.next
	case s.switches && (isNew || l.spare) && s.failover.suspect != "" && time.Now().Before(l.spareAt):
		l.suspect, l.spare, next = s.failover.suspect, true, l.spareAt
	case s.switches && (isNew || l.spare), !time.Now().Before(l.next):
		return nil
	}
	e := &refusedLogin{next: next}
	e.error = fmt.Errorf("%w; %s, so that the account isn't locked", l.refusal, e.nextAttempt())
	return e
}

// refuse begins a pause. It is short after the first refusal, and after the first in a failover.
func (l *loginLimiter) refuse(s Shot, stamp string, recorded bool, err error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	first, pause := l.refusal == nil, longLoginPause*time.Duration(1+l.others)
	begins := s.failover.suspect != l.suspect && (s.switches || recorded)
	if first || begins || l.spare {
		pause = l.shortPause()
	}
	if first {
		l.spareAt = time.Now().Add(spareDelay)
	}
	if begins {
		l.suspect = s.failover.suspect
	}
	l.refusal, l.stamp, l.next = err, stamp, time.Now().Add(pause)
	if l.spare = first && s.switches && !recorded; l.spare {
		return err
	}
	return &refusedLogin{err, l.next}
}

func (l *loginLimiter) shortPause() time.Duration { return shortLoginPause * time.Duration(1+l.rank) }

// accepted records a call that can't have succeeded without a login.
func (l *loginLimiter) accepted() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refusal = nil
}

func (l *loginLimiter) endPause() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.next = time.Time{}
}
