package mysqlbase

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/solevip/solevip/database/dbstate"
)

func TestOnlyAChangeThatLosesNothingKeepsTheIncarnation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &Options{Data: t.TempDir()}
		h := &Host{o: o}
		see := func(runID, process string) string {
			state := dbstate.State{Up: true, RunID: runID, Started: process}
			return h.Observe(func() dbstate.State { return state }).RunID
		}
		see("a", "1")
		err := h.Reconnect("a", func() (string, error) {
			if see("between", "1") != "a" || see("restarted", "2") != "restarted" {
				t.Error("a check shows the change, or hides a restart")
			}
			return "b", nil
		})
		if err = errors.Join(err, h.Reconnect("b", func() (string, error) { return "c", nil })); err != nil {
			t.Fatal(err)
		}
		h = &Host{o: o} // the daemon restarts
		if see("c", "1") != "a" || see("d", "1") != "d" {
			t.Error("the note is lost, or covers a later change")
		}
		if _ = h.Reconnect("c", func() (string, error) { return "", nil }); see("e", "1") != "e" {
			t.Error("a change that may have lost transactions is hidden")
		}
	})
}
