package daemon

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/fence"
)

func TestPathsKeepTheLastCheck(t *testing.T) {
	p, log := paths{}, slog.New(slog.DiscardHandler)
	if p.ok("db2") != nil {
		t.Error("a node that nobody checked has a result")
	}
	p.note("db2", newPath(0, []fence.Health{{Level: 1, Device: "ipmi", Err: errors.New("no route to host")}}), log)
	if ok := p.ok("db2"); ok == nil || *ok {
		t.Error("a path that doesn't work is not noted")
	}
	p.note("db2", p["db2"].proved(time.Minute, 1), log)
	s := p["db2"].status(2*time.Minute, "db2", nil)
	if ok := p.ok("db2"); !*ok || len(s) != 1 || s[0].Power != fence.PowerOff.String() || s[0].Error != "" || s[0].CheckAgeMS != 60_000 {
		t.Errorf("after a fence that worked: %+v", s)
	}
}

func TestDevicesThatNobodyIdentifiedAreNamed(t *testing.T) {
	v := viewOf(arbiter.Group{})
	v.paths = paths{"db2": newPath(0, []fence.Health{{Level: 1, Device: "ipmi", Identity: "serial 7"}})}
	if got := v.unidentified(); len(got) != 1 {
		t.Errorf("nobody looked: %q", got)
	}
	v.paths["db2"].checks[0].Err = errors.New("it cuts db1")
	if got := v.unidentified(); got != nil {
		t.Errorf("it is known to be wrong: %q", got)
	}
	v.paths["db2"].checks[0].Err = nil
	v.record.Devices = map[string]map[string]arbiter.Device{"db2": {"ipmi": {Identity: "serial 7"}}}
	if got := v.unidentified(); got != nil {
		t.Errorf("it is recorded: %q", got)
	}
}
