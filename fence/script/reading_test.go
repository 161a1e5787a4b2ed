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
		{"they fail for different reasons", "echo Connection timed out >&2", "echo No route to host >&2; exit 1", false, true, "Connection timed out"},
		{"the error is not the last line", "echo Connection refused >&2; echo outlet is off >&2", "exit 1", false, true, "Connection refused"},
		{"the errors name the action", "echo $1 failed >&2", "echo $1 failed >&2; exit 1", false, true, "status failed"},
		{"both print an unknown message", "echo keine Antwort >&2", "echo keine Antwort >&2; exit 1", false, true, "keine Antwort"},
		{"both print the state", "echo outlet is off >&2", "echo outlet is off >&2; echo already off; exit 1", false, true, ""},
		{"off must succeed, and fails", ":", "exit 7", true, true, "exit status 7"},
		{"off must succeed, and does", ":", ":", true, true, ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			d := device(t, `echo banner >&2; case $1 in
				status) [ -e "$0.dark" ] || exit 0; `+row.status+`; exit 2 ;;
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

func TestAlreadyOffWithoutAnEarlierReading(t *testing.T) {
	for message, want := range map[string]fence.Outcome{
		"Warning: Permanently added 'pdu' (ED25519) to the list of known hosts.": fence.Off,
		"Failed to add the host to the list of known hosts":                      fence.Off,
		"sudo: unable to resolve host db2: Name or service not known":            fence.Off,
		"ssh: connect to host pdu port 22: Connection timed out":                 fence.Unknown,
	} {
		p := planOf(t, device(t, `echo "`+message+`" >&2; [ $1 = status ] && exit 2; exit 1`))
		if res := fence.Run(t.Context(), p, shot, nil, slog.New(slog.DiscardHandler)); res.Outcome != want {
			t.Errorf("%s: %+v", message, res)
		}
	}
}

func TestRepeatedStatusThatReportsOnCounts(t *testing.T) {
	d := device(t, `[ -e "$0.ran" ] && exit 0; : >"$0.ran"; echo busy >&2; exit 2`)
	if power, err := d.Status(t.Context(), shot); power != fence.PowerOn {
		t.Errorf("got %v, %v", power, err)
	}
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
