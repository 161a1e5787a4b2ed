package mysqlbase

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/problem"
)

const (
	// slowLogin is how long a login takes that is worth a warning.
	slowLogin = time.Second
	// warningLasts keeps a warning steady while sessions come and go.
	warningLasts = 5 * time.Second
)

// Keep makes the connections that the daemon keeps, in the background. Each look at a server that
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
func (h *Host) LoginProblems(set, counts map[string]string, threads []map[string]string) (out []database.Problem) {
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
		out = append(out, database.Problem{
			Code: problem.LoginsSlow, Text: "database logins take more than a second; existing sessions are not affected", Warns: true,
			Remedy: "check the machine's load and DNS (skip_name_resolve avoids DNS lookups)",
		})
	}
	if rejected != nil {
		out = append(out, rejected.Problem())
	} else if Refused(failed) && !IsFull(failed) && !Rejected(failed) {
		out = append(out, database.Problem{
			Code: problem.LoginsRefused, Text: fmt.Sprintf("the server refuses new logins of solevip with error %d", number(failed)), Warns: true,
			Remedy: "check the account " + h.o.User + ", and the keys username and password_file",
		})
	}
	return out
}

var connectionsFull = database.Problem{
	Code: problem.ConnectionsFull, Text: "the database server has reached max_connections, and refuses new clients", Warns: true,
	Remedy: "raise max_connections on all members, or make the clients' pools smaller",
}
