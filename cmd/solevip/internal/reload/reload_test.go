package reload

import (
	"strings"
	"testing"
)

// Two operators, or a script and systemd, ask for one: it isn't the daemon that ends.
func TestAReloadThatComesDuringAnotherSaysSo(t *testing.T) {
	r := &Reloader{source: &Source{}, reloading: make(chan struct{}, 1), replaced: true}
	if _, err := r.Reload(t.Context()); err == nil || !strings.Contains(err.Error(), "another reload is in progress") {
		t.Errorf("%v", err)
	}
}
