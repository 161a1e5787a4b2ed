package unit

import (
	"context"
	"fmt"
	"time"

	"github.com/solevip/solevip/internal/service"
)

// ownLimits are the longest finite time-outs of a unit and its parts.
func ownLimits(units []status) (l service.Limits) {
	for _, s := range units {
		socket := s.p.Span("TimeoutUSec")
		l.Start = max(l.Start, s.p.Span("TimeoutStartUSec"), socket)
		l.Stop = max(l.Stop, s.p.Span("TimeoutStopUSec"), socket)
	}
	return l
}

// CheckTimeouts warns where solevip allows a unit less time than the unit asks for. listed are the
// group's other units. It leaves a unit that can't be read to [Check].
func CheckTimeouts(ctx context.Context, spec service.Spec, listed ...string) []service.Finding {
	if checkUsable(spec.Name) != nil {
		return nil
	}
	s, err := resolve(ctx, spec.Name)
	if err != nil || !s.loaded() {
		return nil
	}
	units, _ := s.withParts(ctx, listed)
	return overruled(spec, units)
}

// overruled ignores systemd's default, which no unit has asked for. A limit above that default is
// taken as the operator's answer to an infinite one.
func overruled(spec service.Spec, units []status) (found []service.Finding) {
	check := func(s status, property, verb, effect string, limit time.Duration) {
		f := service.Finding{Remedy: "raise " + verb + "_timeout, or leave it out"}
		switch own := s.p.Span(property); {
		case own > max(limit, service.DefaultTimeout):
			f.What = fmt.Sprintf("%s allows itself %v to %s, but solevip %s within %v", s.id(), own, verb, effect, limit)
		case s.p[property] == "infinity" && limit <= service.DefaultTimeout:
			f.What = fmt.Sprintf("%s has no time-out for its %s, but solevip %s within %v", s.id(), verb, effect, limit)
			f.Remedy = "set a longer " + verb + "_timeout, such as 10m"
		default:
			return
		}
		found = append(found, f)
	}
	spec.Own = ownLimits(units)
	if len(units) > 0 { // a start doesn't wait for the parts
		check(units[0], "TimeoutStartUSec", "start", "cancels it", spec.Limits().Start)
	}
	for _, s := range units {
		check(s, "TimeoutStopUSec", "stop", "kills it", spec.Limits().Stop)
	}
	return found
}
