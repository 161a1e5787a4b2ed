package mysqlbase

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/refusal"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/problem"
)

const (
	// slowLogin is how long a login takes that is worth a warning.
	slowLogin = time.Second
	// warningLasts keeps a warning steady while sessions come and go.
	warningLasts = 5 * time.Second
)

// Keep makes the connections that the daemon keeps, in the background. Each check of a server that
// runs calls it.
func (h *Host) Keep() {
	h.kept.tend()
	h.checkLogin()
	h.remotes.closeIdle(spareLasts)
	if h.raised() != (raise{}) {
		h.putBackSoon()
	}
}

// LoginProblems warns of what keeps clients from logging in. It takes the server's variables and
// counters, as far as they are known.
func (h *Host) LoginProblems(set, counts map[string]string, threads []map[string]string) (out []dbstate.Problem) {
	most, _ := strconv.Atoi(set["max_connections"])
	now, _ := strconv.Atoi(counts["threads_connected"])
	most = h.operatorsLimit(most)
	slow := slices.ContainsFunc(threads, func(t map[string]string) bool {
		seconds, _ := strconv.Atoi(t["time"])
		return t["user"] == "unauthenticated user" && time.Duration(seconds)*time.Second > slowLogin
	})
	h.kept.mu.Lock()
	failed := h.kept.failed
	slow = slow || time.Since(h.kept.slowAt) < warningLasts || h.kept.loginLasts()
	h.kept.mu.Unlock()
	rejected, _ := h.login.rejection()
	out = oldGateProblems(set)
	if l := h.LastLogin(); l.Code() != "" {
		out = append(out, l.Problem())
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	if most > 0 && now >= most || IsFull(failed) {
		h.fullAt = time.Now()
	}
	if slow {
		h.slowAt = time.Now()
	}
	if time.Since(h.fullAt) < warningLasts {
		out = append(out, connectionsFull)
	}
	if time.Since(h.slowAt) < warningLasts {
		out = append(out, dbstate.Problem{
			Code: problem.LoginsSlow, Text: "database logins take more than a second; existing sessions are not affected", Warns: true,
			Remedy: "check the machine's load and DNS (skip_name_resolve avoids DNS lookups)",
		})
	}
	if rejected != nil {
		out = append(out, rejected.Problem())
	} else if Refused(failed) && !IsFull(failed) && !Rejected(failed) {
		out = append(out, dbstate.Problem{
			Code: problem.LoginsRefused, Text: fmt.Sprintf("the server refuses new logins of solevip with error %d", number(failed)), Warns: true,
			Remedy: "check the account " + h.o.User + ", and the keys username and password_file",
		})
	}
	return out
}

var connectionsFull = dbstate.Problem{
	Code: problem.ConnectionsFull, Text: "the database server has reached max_connections, and refuses new clients", Warns: true,
	Remedy: "raise max_connections on all members, or make the clients' pools smaller",
}

const (
	// loginCheckEvery is the pause between test logins. The server may log each rejection, so
	// rejectedPause follows one.
	loginCheckEvery, rejectedPause = 4 * time.Second, 20 * time.Second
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

	tested   dbstate.Logins // by the last test login
	testedAt time.Time
	testedOf local.Process
	repeated bool // the test before it had the same result

	dials atomic.Int64 // this daemon's connections to the server
	// Only the running test login uses these two.
	suspected suspicion
	evidence  refusal.Evidence
}

// result leaves out a socket that was missing only once, as during a start or a stop.
func (c *loginCheck) result(of local.Process) dbstate.Logins {
	c.mu.Lock()
	defer c.mu.Unlock()
	if of != c.testedOf || time.Since(c.testedAt) > rejectionLasts || c.tested.Result == dbstate.LoginFails && !c.repeated {
		return dbstate.Logins{}
	}
	return c.tested
}

// record takes the result of a login, and returns a rejection as a [database.LoginError].
func (c *loginCheck) record(err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = time.Now()
	if err == nil && c.tested.Result == dbstate.LoginFails {
		c.tested, c.testedAt = dbstate.Logins{}, time.Time{}
	}
	if e, is := errors.AsType[*mysql.MySQLError](err); is && slices.Contains(accountErrors, e.Number) {
		c.rejected = &database.LoginError{Message: e.Message, Err: err}
		return c.rejected
	}
	if moved, is := errors.AsType[*database.LoginError](err); is || !IsFull(err) { // a full server may not have checked the account
		c.rejected = moved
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
	c, process := &h.login, h.lastMet()
	c.mu.Lock()
	defer c.mu.Unlock()
	recent := c.testedOf == process && time.Since(c.testedAt) < loginCheckEvery
	if c.running || c.ended.IsZero() || recent || c.rejected != nil && time.Since(c.ended) < rejectedPause {
		return
	}
	c.running = true
	h.kept.start(func() {
		ctx, cancel := Soon(h.kept.lifetime, loginTime)
		defer cancel()
		of := h.Find()
		result := h.testLogin(ctx)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.running, c.repeated = false, result == c.tested && of == c.testedOf
		c.tested, c.testedAt, c.testedOf = result, time.Now(), of
	})
}

// Rejected reports whether an error is the local server's rejection of solevip's account.
func Rejected(err error) bool {
	_, is := errors.AsType[*database.LoginError](err)
	return is
}
