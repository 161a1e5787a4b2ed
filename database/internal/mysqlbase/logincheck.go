package mysqlbase

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database"
)

const (
	// loginCheckEvery is the pause between test logins. The server may log each one.
	loginCheckEvery = 20 * time.Second
	// rejectionLasts is how long a rejection shows that the server is alive while the next login is slow.
	rejectionLasts = 10 * time.Second
)

// accountErrors are the errors with which a server rejects an account.
var accountErrors = []uint16{
	1045, 1698, // access denied
	1130,       // no account for this host
	1251, 1524, // unusable authentication plugin
	1820, 1862, // expired password
	3118, 3955, 4150, 4151, // locked account
}

// loginCheck remembers how the last login to the local server ended.
type loginCheck struct {
	mu       sync.Mutex
	running  bool                 // a test login
	ended    time.Time            // the last login of any kind
	rejected *database.LoginError // nil unless that login was rejected
}

// record takes the result of a login, and returns a rejection as a [database.LoginError].
func (c *loginCheck) record(err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = time.Now()
	if e, is := errors.AsType[*mysql.MySQLError](err); is && slices.Contains(accountErrors, e.Number) {
		c.rejected = &database.LoginError{Message: e.Message, Err: err}
		return c.rejected
	}
	if !IsFull(err) { // a full server may not have checked the account
		c.rejected = nil
	}
	return err
}

// rejection returns the last login's, or nil, and its age.
func (c *loginCheck) rejection() (*database.LoginError, time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rejected, time.Since(c.ended)
}

// checkLogin starts a test login when one is due. The kept connections outlive a changed password,
// and could not be replaced then, so the test uses a connection of its own.
func (h *Host) checkLogin() {
	c := &h.login
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running || c.ended.IsZero() || time.Since(c.ended) < loginCheckEvery {
		return
	}
	c.running = true
	h.kept.start(func() {
		ctx, cancel := Soon(h.kept.life, loginTime)
		defer cancel()
		if l, _, err := h.connectHere(ctx); err == nil {
			l.close()
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.running = false
	})
}

// Rejected reports whether an error is the local server's rejection of solevip's account.
func Rejected(err error) bool {
	_, is := errors.AsType[*database.LoginError](err)
	return is
}
