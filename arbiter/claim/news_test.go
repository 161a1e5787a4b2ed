package claim_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/test/kit/arbitertest"
)

func TestGoodNewsWaitsWithManyGroupsAndARenewalDoesNot(t *testing.T) {
	for groups, want := range map[int]time.Duration{1: 100 * time.Millisecond, 2000: 400 * time.Millisecond, 10_000: time.Second} {
		r := arbiter.Record{Index: 1, Groups: map[string]arbiter.Group{}}
		for i := range groups {
			r.Groups[fmt.Sprint(i)] = arbiter.Group{}
		}
		s := claim.NewSession(arbitertest.Boot("a"), "", 4*time.Second, 0)
		s.TellDown("0")
		for _, now := range []time.Duration{0, time.Second} { // a registration, and a beat
			c := s.Step(now, claim.Seen{Record: r})[0].(claim.Propose).Command
			next, err := arbiter.Apply(r, c)
			if err != nil {
				t.Fatal(err)
			}
			r = next
			r.Index++
			s.Step(now, claim.Proposed{Command: c, Sent: now, Record: r})
		}
		s.TellDown("")
		if at, _ := s.Wake(); at-time.Second != want || len(s.Step(at, claim.Ticked{})) != 1 {
			t.Errorf("%d groups: the next beat comes after %v, want %v", groups, at-time.Second, want)
		}
	}
}
