package health

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// fixed is a probe with one answer.
type fixed struct{ err error }

func (f fixed) Probe(context.Context) error { return f.err }

func TestReversed(t *testing.T) {
	rows := []struct {
		name string
		says error
		good bool
	}{
		{"well", nil, false},
		{"not well", no("interface eth0 is down"), true},
		{"not found out", errors.New("permission denied"), false},
		{"too late", context.DeadlineExceeded, false},
	}
	for _, r := range rows {
		t.Run(r.name, func(t *testing.T) {
			if err := (Reversed{fixed{r.says}}).Probe(t.Context()); (err == nil) != r.good {
				t.Errorf("reversed: %v", err)
			}
		})
	}
}

// TestOnlyAnswersAreReversed asks the probes themselves: what is a no, and what could not be found out.
func TestOnlyAnswersAreReversed(t *testing.T) {
	dir := t.TempDir()
	file := func(name, text string, mode os.FileMode) string {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.WriteFile(path, []byte(text), 0o600), os.Chmod(path, mode)); err != nil {
			t.Fatal(err)
		}
		return path
	}
	rows := []struct {
		name  string
		probe Probe
		good  bool
	}{
		{"a script that succeeds", Script{Path: file("yes", "#!/bin/sh\n", 0o755)}, false},
		{"a script that fails", Script{Path: file("no", "#!/bin/sh\nexit 1\n", 0o755)}, true},
		{"a script that isn't there", Script{Path: dir + "/none"}, false},
		{"a script that everybody may write", Script{Path: file("open", "#!/bin/sh\nexit 1\n", 0o757)}, false},
		{"an interface that is up", Interface{"lo"}, false},
		{"an interface that isn't there", Interface{"none0"}, true},
		{"a process that doesn't run", Process{Name: "nothing-runs-this", Least: 1}, true},
		{"a file that says 1", File{file("one", "1", 0o600)}, true},
		{"a file that says nothing", File{file("text", "x", 0o600)}, false},
	}
	for _, r := range rows {
		t.Run(r.name, func(t *testing.T) {
			if err := (Reversed{r.probe}).Probe(t.Context()); (err == nil) != r.good {
				t.Errorf("reversed: %v", err)
			}
		})
	}
}

func TestScriptRefusesWhatOthersMayChange(t *testing.T) {
	path := filepath.Join(t.TempDir(), "check")
	if err := errors.Join(os.WriteFile(path, []byte("#!/bin/sh\n"), 0o600), os.Chmod(path, 0o757)); err != nil {
		t.Fatal(err)
	}
	if err := (Script{Path: path}).Probe(t.Context()); err == nil || !strings.Contains(err.Error(), "everybody may write") {
		t.Errorf("it was run: %v", err)
	}
}

// TestInitial: a check that begins as good or bad takes as many answers to change as later on.
func TestInitial(t *testing.T) {
	bad := errors.New("bad")
	rows := []struct {
		name    string
		initial State
		answers []error
		want    []State
	}{
		{"unknown: the first answer decides", Unknown, []error{bad, nil, nil}, []State{Bad, Bad, Good}},
		{"good: two bad ones make it bad", Good, []error{bad, bad}, []State{Good, Bad}},
		{"bad: two good ones make it good", Bad, []error{nil, nil}, []State{Bad, Good}},
	}
	for _, r := range rows {
		t.Run(r.name, func(t *testing.T) {
			tr := NewTracker(Options{Name: "c", Interval: time.Second, Timeout: time.Second, Rise: 2, Fall: 2, Initial: r.initial})
			for i, a := range r.answers {
				if s, _ := tr.Answer(1, a); s.State != r.want[i] {
					t.Errorf("after answer %d: %v, want %v", i+1, s.State, r.want[i])
				}
			}
		})
	}
	if s := Begin(Options{Initial: Bad}); s.Why == "" || !s.Fault() || Sum([]CheckState{s}).Wait != "" {
		t.Errorf("%+v: a check that begins as bad is a fault with a reason", s)
	}
}
