package local

import (
	"os"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/dbstate"
)

func TestOnlyTheDataOfAnAutomaticRebuildHaveItsToken(t *testing.T) {
	e := Exchange{Data: t.TempDir() + "/data", Vital: "global", Identity: "global/control"}
	put(t, "first", e.Data+"/global/control")
	state := func() dbstate.Rebuild {
		return e.RebuildState(dbstate.State{Copy: CopyID(e.Data + "/global/control")})
	}
	receive := func(token, text string) {
		t.Helper()
		e.Automatic = token
		must(t, e.Begin())
		put(t, text, e.Fresh()+"/global/control")
		awaitOwnID(t, e.Fresh()+"/global/control", e.Data+"/global/control")
		must(t, e.KeepOld())
		must(t, e.Adopt())
	}

	receive("one", "second")
	if must(t, e.Fix()); state() != (dbstate.Rebuild{}) {
		t.Errorf("after a crash before the exchange: %+v", state())
	}

	receive("two", "second")
	if must(t, e.Do()); state().Token != "two" {
		t.Errorf("after a crash before the start: %+v", state())
	}
	must(t, e.Forget())
	kept := state().KeptCopy
	if holds(t, "first", kept+"/global/control"); !IsOldData(kept) || !strings.Contains(e.Kept()[0].Text, kept) {
		t.Errorf("%q is kept, and the status says %v", kept, e.Kept())
	}

	receive("", "third")
	must(t, e.Do())
	if must(t, e.Forget()); state() != (dbstate.Rebuild{KeptCopy: kept}) {
		t.Errorf("after an operator's rebuild: %+v", state())
	}
	if must(t, os.RemoveAll(kept)); state() != (dbstate.Rebuild{}) {
		t.Errorf("with only the old data of an operator's rebuild: %+v", state())
	}
}

// awaitOwnID creates a file again until its ID differs from another's. Times of birth are coarse.
func awaitOwnID(t *testing.T, path, other string) {
	t.Helper()
	text, err := os.ReadFile(path)
	for must(t, err); CopyID(path) == CopyID(other); {
		must(t, os.Remove(path))
		put(t, string(text), path)
	}
}
