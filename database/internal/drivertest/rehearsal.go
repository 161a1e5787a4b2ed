package drivertest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// Passes waits until a rehearsal finds nothing.
func Passes(t *testing.T, s database.Probe) {
	t.Helper()
	awaitFindings(t, s, "nothing", func(found []dbstate.Finding) bool { return len(found) == 0 })
}

// Finds waits until a rehearsal has a finding with a code, a remedy, and a text that names something.
func Finds(t *testing.T, s database.Probe, code problem.Code, names string) {
	t.Helper()
	awaitFindings(t, s, fmt.Sprint(code, " about ", names), func(found []dbstate.Finding) bool {
		return slices.ContainsFunc(found, func(f dbstate.Finding) bool {
			return f.Code == code && strings.Contains(f.Text, names) && f.Remedy != "" && !f.Breaks
		})
	})
}

func awaitFindings(t *testing.T, s database.Probe, want string, holds func([]dbstate.Finding) bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for ; ; time.Sleep(100 * time.Millisecond) {
		found, err := s.Rehearse(t.Context(), nil)
		if err == nil && holds(found) {
			t.Logf("the rehearsal found %+v", found)
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("the rehearsal found %+v, %v; want %s", found, err, want)
		}
	}
}
