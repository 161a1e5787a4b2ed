package refusal

import (
	"testing"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

func TestWhatTheEvidenceSupports(t *testing.T) {
	refuse := func(s *Sample) { s.Connections, s.Aborted = s.Connections+1, s.Aborted+1 }
	for name, tt := range map[string]struct {
		happens func(s *Sample, round int)
		want    dbstate.LoginResult
	}{
		"nobody connects":     {func(*Sample, int) {}, dbstate.MayRefuse},
		"clients are refused": {func(s *Sample, _ int) { refuse(s) }, dbstate.RefusesUntilRestart},
		"old sessions end":    {func(s *Sample, _ int) { s.Aborted++ }, dbstate.MayRefuse},
		"a port is scanned":   {func(s *Sample, _ int) { s.Connections++; s.Denied++ }, dbstate.MayRefuse},
		"brief logins work":   {func(s *Sample, _ int) { s.Connections += 5 }, dbstate.MayRefuse},
		"clients are refused beside the server's own threads": {func(s *Sample, _ int) {
			refuse(s)
			s.Connections, s.Internal = s.Connections+3, s.Internal+3
		}, dbstate.RefusesUntilRestart},
		"only an early probe is refused": {func(s *Sample, round int) {
			if round == 1 {
				refuse(s)
			}
		}, dbstate.MayRefuse},
		"some are refused, and a brief login works now and then": {func(s *Sample, round int) {
			if refuse(s); round%5 == 0 {
				s.Connections++
			}
		}, dbstate.RefusesForGood},
		"some are refused, and a new session lasts": {func(s *Sample, round int) {
			if refuse(s); round == 3 {
				s.Connections++
				s.Remote, s.Clients = []int64{s.Connections}, []int64{s.Connections}
			}
		}, dbstate.MayRefuse},
		"one client was refused a while ago": {func(s *Sample, round int) {
			if round == 13 {
				refuse(s)
			}
		}, dbstate.MayRefuse},
		"some are refused beside an old session of a spared account": {func(s *Sample, _ int) {
			refuse(s)
			s.Remote, s.Clients, s.HasSpared = []int64{7}, []int64{7}, true
		}, dbstate.MayRefuse},
		"that session has just ended": {func(s *Sample, round int) {
			refuse(s)
			s.HasSpared = round < 17
		}, dbstate.RefusesForGood},
		"new ones are refused beside an old session": {func(s *Sample, _ int) {
			refuse(s)
			s.Remote, s.Clients = []int64{7}, []int64{7}
		}, dbstate.RefusesUntilRestart},
	} {
		var e Evidence
		var got dbstate.LoginResult
		s := Sample{At: time.Unix(1e9, 0), Connections: 100}
		for round := range 20 {
			s.At, s.Connections, s.Own = s.At.Add(4*time.Second), s.Connections+1, s.Own+1
			tt.happens(&s, round)
			got = e.Weigh(s)
		}
		if got != tt.want {
			t.Errorf("%s: result %d, want %d", name, got, tt.want)
		}
	}
}
