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

// primaryServer is the result of a check for a replica on a server that answers, but is the primary.
type primaryServer struct{ error }

func (p primaryServer) Unwrap() error { return p.error }

// wrongRole is the result of a check whose server is read-only, or writable, against its wish.
func wrongRole(err error, wantsReadOnly bool) error {
	if wantsReadOnly {
		return primaryServer{err}
	}
	return readOnlyServer{err}
}

// replicaExitStatus is how a script reports a healthy replica. Shells, grep and systemctl don't use
// it, so a command that fails is not mistaken for one.
const replicaExitStatus = 10

// patroniPrimaryPages are the endpoints of Patroni's REST API that succeed only on the leader.
var patroniPrimaryPages = []string{"/", "primary", "master", "leader", "read-write"}

// patroniReplicaPages are those that never succeed on the leader.
var patroniReplicaPages = []string{"replica", "sync", "synchronous", "async", "asynchronous", "quorum"}

// patroniLeaderRoles are what Patroni's releases call a leader.
var patroniLeaderRoles = []string{"primary", "master", "standby_leader"}

// patroniRefusal explains why Patroni denies that its server is the primary, or that its leader is a
// replica. It returns nil for any other response. The status is 503 on a stopped server too, so only
// the body identifies a healthy one.
func patroniRefusal(res *http.Response) error {
	page := path.Base("/" + res.Request.URL.Path)
	wantsReplica := slices.Contains(patroniReplicaPages, page)
	if res.StatusCode != http.StatusServiceUnavailable || !wantsReplica && !slices.Contains(patroniPrimaryPages, page) {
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
	isLeader := member.State == "running" && !member.Unlocked && slices.Contains(patroniLeaderRoles, member.Role)
	switch {
	case wantsReplica && isLeader:
		return primaryServer{errors.New("healthy primary; the check selects a replica")}
	case wantsReplica:
		return nil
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
