package relaysync

import (
	"context"
	"io/fs"
	"testing"
)

func TestOnlyAnInterruptedFixIsRepeated(t *testing.T) {
	var l Leftover
	reads := 0
	fixable := func() bool { return l.Problems("1", func() bool { reads++; return reads == 1 })[0].Fixable }
	failing := func() error { return fs.ErrPermission }
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if !fixable() || l.Fix(ended, failing) == nil || !fixable() {
		t.Error("an interrupted mend isn't repeated")
	}
	if l.Fix(t.Context(), failing) == nil || fixable() || l.Fix(t.Context(), failing) != nil {
		t.Error("a failed mend is repeated")
	}
	if reads != 1 {
		t.Errorf("the stored value was read %d times", reads)
	}
}

func TestValueIn(t *testing.T) {
	for want, options := range map[string][]string{
		"DEFAULT": {"--sync_relay_log_info=1"},
		"7":       {"--sync_relay_log=1", "--loose-sync-relay-log=7"},
		"":        {"--sync_relay_log=1K"},
	} {
		if got, err := valueIn(options); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: %q, %v", options, got, err)
		}
	}
}
