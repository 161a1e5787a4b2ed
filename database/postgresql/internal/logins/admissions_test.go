package logins

import (
	"testing"
	"time"

	"github.com/solevip/solevip/database/local"
)

func TestOnlyANewLoginShowsThatClientsAreAdmitted(t *testing.T) {
	old, young := local.Process{ID: 10}, local.Process{ID: 20}
	for name, tt := range map[string]struct {
		happens func(s *Sample, round int)
		admits  bool
	}{
		"an old session goes on":       {func(*Sample, int) {}, false},
		"an old session is counted":    {func(s *Sample, round int) { s.Sessions = 5 + int64(min(round, 1)) }, false},
		"solevip loses its connection": {func(s *Sample, round int) { s.Sessions = 5 * int64(round%2) }, false},
		"brief logins work":            {func(s *Sample, _ int) { s.Sessions++ }, true},
		"a new session lasts": {func(s *Sample, round int) {
			if round == 3 {
				s.Clients = []local.Process{old, young}
			}
		}, true},
	} {
		var a Admissions
		var admits bool
		s := Sample{At: time.Unix(1e9, 0), Clients: []local.Process{old}, Sessions: 5}
		for round := range 12 {
			s.At = s.At.Add(every)
			tt.happens(&s, round)
			admits = a.Observe(s)
		}
		if admits != tt.admits {
			t.Errorf("%s: %v", name, admits)
		}
	}
}
