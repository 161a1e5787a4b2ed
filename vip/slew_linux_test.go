package vip

import (
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/vip/internal/guard"
)

func TestGuardIsArmedShorterWhileTimeIsSlewed(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	var slew float64
	k := s.kernel(func(o *Options) { o.Slew = func() (float64, error) { return slew, nil } })
	const life = time.Minute
	check := func(when string, want time.Duration) {
		began := s.now()
		s.bind(k, "db", life)
		open := s.group(k, "db").Addresses[0].Open
		if took := s.now() - began; open > want || open+took < want-mostSlack-guard.Jitter {
			t.Errorf("%s: open for %v after %v, want %v", when, open, took, want)
		}
	}
	check("not slewed", life)
	slew = -0.02
	check("an extension while slewed", life*916/1000)
}
