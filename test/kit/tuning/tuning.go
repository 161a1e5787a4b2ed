// Package tuning compares and copies the settings of two real servers as db init does, for the
// tests of the drivers.
package tuning

import (
	"errors"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/drift"
)

// Differing returns the primary's side of each difference, and the names in one text.
func Differing(t *testing.T, standby, primary database.Installer) (wanted []database.Setting, names string) {
	t.Helper()
	own, err1 := standby.Settings(t.Context())
	theirs, err2 := primary.Settings(t.Context())
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	for _, d := range drift.Compare(drift.Server{Node: "the standby", Settings: own}, drift.Server{Node: "the primary", Settings: theirs}) {
		t.Log(d)
		wanted, names = append(wanted, d.There), names+" "+d.Name()
	}
	return wanted, strings.TrimSpace(names)
}
