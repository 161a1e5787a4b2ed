package replay

import (
	"context"
	crypto "crypto/rand"
	"errors"
	"flag"
	"fmt"
	"math/rand"
	randv2 "math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

func TestMain(m *testing.M) { Main(m) }

// choices are what Go leaves to chance. Each notes what it chose.
var choices = map[string]func(note func(any)){
	"ready cases of a select": func(note func(any)) {
		ready := make(chan struct{})
		close(ready)
		for range 64 {
			select {
			case <-ready:
				note("first")
			case <-ready:
				note("second")
			}
		}
	},
	"timers of one instant": func(note func(any)) {
		for i := range 64 {
			time.AfterFunc(time.Second, func() { note(i) })
		}
		time.Sleep(2 * time.Second)
	},
	"order of a map": func(note func(any)) {
		m := map[string]int{}
		for i := range 64 {
			m[fmt.Sprint(i)] = i
		}
		for key := range m {
			note(key)
		}
	},
	"crypto/rand":  func(note func(any)) { note(crypto.Text()) },
	"math/rand":    func(note func(any)) { note(rand.Int63()) },
	"math/rand/v2": func(note func(any)) { note(randv2.Int64()) },
}

func play(t *testing.T, seed uint64, history func(note func(any))) (trace []string) {
	var mu sync.Mutex
	Run(t, seed, func(*testing.T) {
		history(func(v any) {
			mu.Lock()
			defer mu.Unlock()
			trace = append(trace, fmt.Sprint(v))
		})
	})
	return trace
}

func TestChoicesComeFromTheSeed(t *testing.T) {
	tier.Long(t)
	Needed(t)
	for name, choose := range choices {
		if d := Difference(play(t, 1, choose), play(t, 1, choose)); d != "" {
			t.Errorf("%s: one seed gives two histories: %s", name, d)
		}
		if Difference(play(t, 1, choose), play(t, 2, choose)) == "" {
			t.Errorf("%s: two seeds give one history", name)
		}
	}
}

func TestRealTimeChangesNoOrder(t *testing.T) {
	tier.Long(t)
	Needed(t)
	trace := play(t, 1, func(note func(any)) {
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() {
				note("begins")
				_, _ = syscall.Select(0, nil, nil, nil, &syscall.Timeval{Usec: 50_000})
				note("ends")
			})
		}
		all.Wait()
	})
	if got, want := strings.Join(trace, " "), "begins ends begins ends begins ends"; got != want {
		t.Errorf("goroutines in slow system calls took turns: %s", got)
	}
}

func TestAddressesChangeNoOrderOfCancelling(t *testing.T) {
	tier.Long(t)
	Needed(t)
	history := func(note func(any)) {
		ctx, cancel := context.WithCancel(context.Background())
		for i := range 64 {
			context.AfterFunc(ctx, func() { note(i) })
		}
		cancel()
		time.Sleep(time.Second)
	}
	if d := Difference(play(t, 1, history), play(t, 1, history)); d != "" {
		t.Errorf("one seed gives two histories: %s", d)
	}
}

// TestAddressesChangeNoOrderOfTimers: a select goes through its channels by their addresses.
func TestAddressesChangeNoOrderOfTimers(t *testing.T) {
	tier.Long(t)
	Needed(t)
	history := func(swapped bool) func(func(any)) {
		return func(note func(any)) {
			for i := range 64 {
				early, late := time.NewTimer(time.Hour), time.NewTimer(time.Hour)
				if swapped {
					early, late = late, early
				}
				early.Reset(time.Second)
				go func() {
					select {
					case <-early.C:
						note(i)
					case <-late.C:
					}
				}()
			}
			time.Sleep(2 * time.Second)
		}
	}
	if d := Difference(play(t, 1, history(false)), play(t, 1, history(true))); d != "" {
		t.Errorf("one seed gives two histories: %s", d)
	}
}

// TestPlainProgramIsReplaced keeps the tests above from being skipped for good.
func TestPlainProgramIsReplaced(t *testing.T) {
	tier.Long(t)
	if errors.Is(Unseeded, ErrOtherGo) {
		Needed(t)
	}
	program := filepath.Join(t.TempDir(), "plain.test")
	if err := compile(program, nil); err != nil {
		t.Fatal(err)
	}
	const only = "-test.run=TestChoicesComeFromTheSeed"
	for _, c := range []*exec.Cmd{exec.Command(program, "-test.v", only), exec.Command("go", "test", "-count=1", "-v", only)} {
		if out, err := c.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS") {
			t.Errorf("%v: %v\n%s", c, err, out)
		}
	}
}

// TestChangedProgramIsNotReplaced plants a failure by an overlay, as somebody does who tests a test.
func TestChangedProgramIsNotReplaced(t *testing.T) {
	tier.Long(t)
	added, err := filepath.Abs("added_test.go")
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "changed.test")
	source := "package replay\nimport \"testing\"\nfunc TestAdded(t *testing.T) { t.Fail() }\n"
	if err := compile(program, map[string]string{added: source}); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(program, "-test.run", "TestAdded").CombinedOutput(); err == nil {
		t.Errorf("the added test was lost:\n%s", out)
	}
}

func TestPanicNamesItsSeed(t *testing.T) {
	tier.Long(t)
	if os.Getenv("PANIC") != "" {
		Run(t, 4711, func(*testing.T) {
			go panic("planted")
			time.Sleep(time.Second)
		})
	}
	Needed(t)
	child := exec.Command("/proc/self/exe", "-test.run", t.Name())
	child.Env = append(os.Environ(), "PANIC=1")
	if out, _ := child.CombinedOutput(); !strings.Contains(string(out), "4711") {
		t.Errorf("no seed in:\n%s", out)
	}
}

func TestTraceIsKept(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	said := Keep([]string{"one", "two"})
	files, _ := filepath.Glob(filepath.Join(dir, "*"))
	if len(files) != 1 || !strings.Contains(said, files[0]) {
		t.Fatalf("said %q, and wrote %v", said, files)
	}
	if text, _ := os.ReadFile(files[0]); string(text) != "one\ntwo\n" {
		t.Errorf("kept %q", text)
	}
}

func TestSeededRuntimeIsBuiltOnRequestOnly(t *testing.T) {
	for _, row := range []struct {
		tier, flag string
		want       bool
	}{
		{"", "-test.run=", false},
		{"", "-test.run=TestStories", true},
		{"", "-sim.from=7", true},
		{"lab", "-test.run=TestStories", false},
		{"all", "-test.run=", true},
	} {
		t.Setenv(tier.Variable, row.tier)
		flags := flag.NewFlagSet("test", flag.ContinueOnError)
		flags.String("test.run", "", "")
		flags.Int("sim.from", 1, "")
		if err := flags.Parse([]string{row.flag}); err != nil {
			t.Fatal(err)
		}
		if got := requested(flags); got != row.want {
			t.Errorf("tier %q with %s: %v, want %v", row.tier, row.flag, got, row.want)
		}
	}
}
