package health

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
)

// A VIP may follow a primary that another program chooses, such as Patroni or Sentinel. Its check
// then fails on every replica by design. This file separates a healthy replica from a broken one.
// Neither may hold the group: the difference matters only for what is reported.

// replica is the result of a check for the primary on a server that its manager could promote.
type replica struct{ manager string }

func (r replica) Error() string { return "healthy replica; " + r.manager + " chooses the primary" }

// readOnlyServer is the result of a check for a writable database server on one that answers, but is
// read-only.
type readOnlyServer struct{ error }

func (r readOnlyServer) Unwrap() error { return r.error }

// wrongRole is the result of a check whose server is read-only, or writable, against its wish.
func wrongRole(err error, wantsReadOnly bool) error {
	if wantsReadOnly {
		return err
	}
	return readOnlyServer{err}
}

// replicaExitStatus is how a script reports a healthy replica. Shells, grep and systemctl don't use
// it, so a command that fails is not mistaken for one.
const replicaExitStatus = 10

// patroniPrimaryPages are the endpoints of Patroni's REST API that succeed only on the leader.
var patroniPrimaryPages = []string{"/", "primary", "master", "leader", "read-write"}

// patroniRefusal explains why Patroni denies that its server is the primary. It returns nil for any
// other response. The status is 503 on a stopped server too, so only the body identifies a replica.
func patroniRefusal(res *http.Response) error {
	if res.StatusCode != http.StatusServiceUnavailable || !slices.Contains(patroniPrimaryPages, path.Base("/"+res.Request.URL.Path)) {
		return nil
	}
	if !strings.HasPrefix(res.Header.Get("Content-Type"), "application/json") {
		return nil
	}
	var member struct {
		Patroni struct {
			Version string `json:"version"`
		} `json:"patroni"`
		State          string         `json:"state"`
		Role           string         `json:"role"`
		Pause          bool           `json:"pause"`
		Unlocked       bool           `json:"cluster_unlocked"`
		WatchdogFailed bool           `json:"watchdog_failed"`
		Tags           map[string]any `json:"tags"`
	}
	if json.NewDecoder(io.LimitReader(res.Body, bodyLimit)).Decode(&member) != nil || member.Patroni.Version == "" {
		return nil
	}
	noFailover, priority := member.Tags["nofailover"], member.Tags["failover_priority"]
	switch {
	case member.State != "running":
		return fmt.Errorf("the state of PostgreSQL in Patroni is %.40q", member.State)
	case member.Pause:
		return errors.New("automatic failover is paused in Patroni")
	case noFailover != nil && noFailover != false, noFailover == nil && fmt.Sprint(priority) == "0":
		return errors.New("the tag nofailover or failover_priority keeps Patroni from promoting the replica")
	case member.WatchdogFailed:
		return errors.New("the watchdog that Patroni requires is not usable")
	case member.Unlocked:
		return errors.New("the Patroni cluster has no leader, or its DCS is unreachable")
	case member.Role != "replica":
		return fmt.Errorf("the server has the role %.40q, but is not Patroni's primary", member.Role)
	}
	return replica{"Patroni"}
}
