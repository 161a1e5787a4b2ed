package script

import (
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/solevip/solevip/fence"
)

func TestAlreadyOff(t *testing.T) {
	const lost = `echo "no route after $$ ms" >&2`
	for _, row := range []struct {
		name, status, off    string
		mustSucceed, runsOff bool
		failure              string
	}{
		{"a silent status is believed", ":", "exit 1", false, false, ""},
		{"standard output is no complaint", "echo stopped", "echo stopped; exit 1", false, false, ""},
		{"off fails for another reason", "echo outlet is off >&2", "echo nothing to do >&2; exit 1", false, true, ""},
		{"both fail for the same reason", lost, lost + "; echo giving up; exit 7", false, true, `status printed "no route after`},
		{"off must succeed, and fails", ":", "exit 7", true, true, "exit status 7"},
		{"off must succeed, and does", ":", ":", true, true, ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			d := device(t, `echo banner >&2; case $1 in
				status) [ -e "$0.dark" ] || exit 0; `+row.status+`; exit 2 ;;
				off) : >"$0.ran"; `+row.off+` ;; esac`)
			d.o.OffMustSucceed = row.mustSucceed
			p, err := fence.NewPlan([]fence.Level{{d}}, budgets)
			if err != nil {
				t.Fatal(err)
			}
			fence.Check(t.Context(), p, shot)
			if err := os.WriteFile(d.o.Path+".dark", nil, 0o600); err != nil {
				t.Fatal(err)
			}
			if res := fence.ReadOff(t.Context(), p, shot); (res.Outcome == fence.Off) == row.runsOff {
				t.Errorf("by reading alone: %+v", res)
			}
			for range 2 {
				res := fence.Run(t.Context(), p, shot, nil, slog.New(slog.DiscardHandler))
				if (res.Outcome == fence.Off) != (row.failure == "") || !strings.Contains(res.Detail, row.failure) || res.Commanded {
					t.Errorf("got %+v", res)
				}
			}
			if _, err := os.Stat(d.o.Path + ".ran"); (err == nil) != row.runsOff {
				t.Errorf("off was run: %v", err == nil)
			}
		})
	}
}

func TestUnexpectedReadingIsQuoted(t *testing.T) {
	p, err := fence.NewPlan([]fence.Level{{device(t, "echo OFF")}}, budgets)
	if err != nil {
		t.Fatal(err)
	}
	if res := fence.ReadOff(t.Context(), p, shot); !strings.Contains(res.Causes.String(), `status printed "OFF"`) {
		t.Errorf("got %v", res.Causes)
	}
}
