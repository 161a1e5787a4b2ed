package failsafe

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// scene is a cluster in which probes of db2 fail from the first minute until the second.
type scene struct {
	began          time.Time
	down, noQuorum bool
	lasts          time.Duration // instead of that minute
	known          api.Code
	reported       bool
}

func (s scene) failing() (since time.Duration, is bool) {
	since = time.Since(s.began) - time.Minute
	return since, since >= 0 && since < time.Minute && (s.lasts == 0 || since < s.lasts)
}

func (s scene) Status(context.Context) (api.Status, error) {
	db2 := api.Machine{Name: "db2", RenewalAgeMS: 100}
	if since, is := s.failing(); is && s.down {
		db2.RenewalAgeMS = since.Milliseconds()
	}
	return api.Status{Quorum: !s.noQuorum, Nodes: []api.Machine{db2}, Problems: []api.Problem{{Code: s.known, Node: "db2"}}}, nil
}

func TestOnlyASuccessorThatKeepsRenewingIsReported(t *testing.T) {
	for name, s := range map[string]scene{
		"a closed port":      {reported: true},
		"a short gap":        {lasts: 7 * time.Second},
		"a stopped daemon":   {down: true},
		"no quorum":          {noQuorum: true},
		"the heir's own say": {known: problem.FailsafeNotServed},
	} {
		synctest.Test(t, func(t *testing.T) {
			s.began = time.Now()
			p := &prober{successor: "db2", ttl: 3 * time.Second, log: slog.New(slog.DiscardHandler), probe: func(context.Context) (p api.Problem) {
				if _, is := s.failing(); is {
					p.Code = problem.SuccessorUnreachable
				}
				return p
			}}
			go p.run(t.Context(), s)
			reported := false
			for range 131 {
				time.Sleep(time.Second)
				reported = reported || p.found.Load() != nil
			}
			if reported != s.reported || p.found.Load() != nil {
				t.Errorf("%s: reported %t, at the end %v", name, reported, p.found.Load())
			}
		})
	}
}
