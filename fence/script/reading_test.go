package script

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/solevip/solevip/fence"
)

func TestAlreadyOff(t *testing.T) {
	for _, row := range []struct {
		name, off            string
		mustSucceed, runsOff bool
		failure              string
	}{
		{"off fails, as with a device that is away", "exit 7", true, true, "exit status 7"},
		{"off succeeds", ":", true, true, ""},
		{"without off_must_succeed, the status is believed", "exit 1", false, false, ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			d := device(t, `echo banner >&2; case $1 in
				status) [ -e "$0.dark" ] || exit 0; exit 2 ;;
				off) : >"$0.ran"; `+row.off+` ;; esac`)
			d.o.OffMustSucceed = row.mustSucceed
			p := planOf(t, d)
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
	p := planOf(t, device(t, "echo OFF"))
	if res := fence.ReadOff(t.Context(), p, shot); !strings.Contains(res.Causes.String(), `status printed "OFF"`) {
		t.Errorf("got %v", res.Causes)
	}
}

func planOf(t *testing.T, d *Device) *fence.Plan {
	t.Helper()
	p, err := fence.NewPlan([]fence.Level{{d}}, budgets)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestReadingAfterACutNeedsNoSecondOff(t *testing.T) {
	// The device reports on once more after the command.
	d := device(t, `[ -e "$0.dark" ] && exit 2; [ -e "$0.off" ] && : >"$0.dark"; : >"$0.$1"`)
	d.o.OffMustSucceed = true
	p, later := planOf(t, d), shot
	later.Boot = "another"
	fence.Cut(t.Context(), p, shot, nil, slog.New(slog.DiscardHandler))
	if res := fence.ReadOff(t.Context(), p, shot); res.Outcome != fence.Off {
		t.Errorf("the same boot: %+v", res)
	}
	alive := shot.WithLife(func(context.Context) fence.Life { return fence.Life{Sign: "responds", Certain: true} })
	for _, s := range []fence.Shot{later, alive} {
		if res := fence.ReadOff(t.Context(), p, s); res.Outcome == fence.Off {
			t.Errorf("boot %q: %+v", s.Boot, res)
		}
	}
}

func TestRedundantOffIsACutOnlyIfTheSignOfLifeEnds(t *testing.T) {
	for _, ends := range []bool{false, true} {
		d := device(t, `[ $1 = status ] && exit 2; : >"$0.ran"`)
		s := shot.WithLife(func(context.Context) fence.Life {
			if _, err := os.Stat(d.o.Path + ".ran"); err == nil && ends {
				return fence.Life{}
			}
			return fence.Life{Sign: "responds on the cluster port"}
		})
		if res := fence.Run(t.Context(), planOf(t, d), s, nil, slog.New(slog.DiscardHandler)); res.Outcome != fence.Off || res.Commanded != ends {
			t.Errorf("the sign ends: %v: %+v", ends, res)
		}
	}
}
