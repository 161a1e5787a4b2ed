package apply

import (
	"context"
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/problem"
)

// statusShell answers every script with the status of the moment.
type statusShell func() *api.Status

func (s statusShell) Run(context.Context, string, []byte) ([]byte, error) { return json.Marshal(s()) }
func (statusShell) Close()                                                {}

func TestAReloadIsJudgedByAWholeTTL(t *testing.T) {
	const ttl, limit, never = 10 * time.Second, time.Minute, time.Hour
	cutOff := func(s *api.Status) { s.Quorum = false }
	for name, row := range map[string]struct {
		from, until time.Duration // db2 reports the fault
		fault       func(*api.Status)
		accepted    bool
		within      time.Duration
	}{
		"no fault":                 {0, 0, cutOff, true, ttl + time.Second},
		"a fault that passes":      {0, 5 * time.Second, cutOff, true, ttl + 6*time.Second},
		"a fault that shows late":  {9 * time.Second, never, cutOff, false, limit + ttl + time.Second},
		"the daemon ends":          {time.Second, never, func(s *api.Status) { s.Node = "" }, false, never},
		"another node is silent":   {0, never, func(s *api.Status) { s.Nodes[2].Silent = true }, false, never},
		"no failover":              {0, never, withVerdict(api.StateNoFailover, problem.CheckFailing), false, never},
		"only the files differ":    {0, never, withVerdict(api.StateNoFailover, problem.OtherFile), true, never},
		"an outage is not endured": {0, never, withVerdict(api.StateDown, problem.CheckFailing), false, time.Second},
		"the holder lacks the new database": {0, never, func(s *api.Status) {
			withVerdict(api.StateUnknown, problem.DatabaseUnreported)(s)
			s.Groups[0].Database = &api.Database{}
		}, true, never},
		"a slow start": {0, 3 * limit, func(s *api.Status) {
			s.Groups[0].Verdict = api.Verdict{State: api.StateDown, Passing: true}
		}, true, never},
		"a check fails, and the verdict stays": {0, never, func(s *api.Status) {
			s.Groups[0].Checks = []api.Check{{Name: "web", Failing: true}}
		}, false, never},
		"a new group is not up yet": {0, never, func(s *api.Status) {
			s.Groups = append(s.Groups, api.Group{Name: "new", Verdict: api.Verdict{State: api.StateDown}})
		}, true, never},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, began := &rollout{plan: &plan{cluster: healthyCluster(t), ttl: ttl}}, time.Now()
			for _, n := range r.nodes {
				n.shell = statusShell(func() *api.Status {
					s := healthyStatus(n.name)
					if at := time.Since(began); n.name == "db2" && at >= row.from && at < row.until {
						row.fault(s)
					}
					return s
				})
			}
			r.expected, r.surveyed = r.nodes, r.statuses()
			r.dir.Config.Groups = append(r.dir.Config.Groups, config.Group{Name: "new"})
			err := r.awaitRecovery(t.Context(), limit, r.assess(), func() error { return nil })
			took := time.Since(began)
			if (err == nil) != row.accepted || took > row.within || err == nil && took < ttl {
				t.Errorf("%s: after %v the error is %v", name, took, err)
			}
		})
	}
}

func withVerdict(state api.State, cause api.Code) func(*api.Status) {
	return func(s *api.Status) { s.Groups[0].Verdict = api.Verdict{State: state, Cause: api.Problem{Code: cause}} }
}
