package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/solevip/solevip/test/kit/rights"
	"github.com/solevip/solevip/test/kit/tier"
)

// runner runs the suites of the module in dir.
type runner struct {
	dir     string
	out     io.Writer
	tests   []test
	only    []string // package patterns that narrow every step
	strict  bool
	summary summary
}

// setUp runs each script that the suites name, once. It installs nothing where they can't run.
func (r *runner) setUp(ctx context.Context, suites []suite) error {
	done := map[string]bool{}
	for _, s := range suites {
		for _, script := range s.setup {
			if err := rights.NetNamespaces(); err != nil {
				return fmt.Errorf("suite %s %w; run it as root outside a container, or use make test", s.name, err)
			}
			if done[script] {
				continue
			}
			done[script] = true
			words := strings.Fields(script)
			c := r.command(ctx, "test/"+words[0], words[1:]...)
			c.Stdout = r.out
			if err := c.Run(); err != nil {
				return fmt.Errorf("test/%s: %w", script, err)
			}
		}
	}
	return nil
}

// runSuites continues after a failed test, and ends with one summary.
func (r *runner) runSuites(ctx context.Context, suites []suite) error {
	for _, s := range suites {
		if err := r.runSuite(ctx, s); err != nil {
			return err
		}
	}
	if r.summary.empty() {
		return fmt.Errorf("no test of %v is in the packages %v", namesOf(suites), r.only)
	}
	r.summary.print(r.out)
	if len(r.summary.failed) > 0 {
		return errFailed
	}
	return nil
}

func (r *runner) runSuite(ctx context.Context, s suite) error {
	logs := filepath.Join(r.dir, "bin/test-logs")
	if err := os.MkdirAll(logs, 0o755); err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(logs, s.name+".json"))
	if err != nil {
		return err
	}
	defer log.Close()
	fmt.Fprintf(r.out, "== %s: %s\n", s.name, s.about)
	began := time.Now()
	for _, st := range s.steps {
		if err := r.runStep(ctx, s.level, st, log); err != nil {
			return fmt.Errorf("suite %s: %w", s.name, err)
		}
	}
	fmt.Fprintf(r.out, "== %s took %v; all output is in %s\n", s.name, time.Since(began).Round(time.Second), log.Name())
	return nil
}

func (r *runner) runStep(ctx context.Context, level tier.Level, s step, log io.Writer) error {
	selected := slices.DeleteFunc(s.selects(level, r.tests), func(t test) bool {
		return len(r.only) > 0 && indexOf(r.only, t.dir) < 0
	})
	if len(selected) == 0 {
		return nil
	}
	requested := level.String()
	if level == tier.LevelQuick && !r.strict {
		requested = ""
	}
	c := r.command(ctx, "go", s.arguments(level, selected)...)
	c.Env = slices.Concat(c.Environ(), s.env, []string{tier.Variable + "=" + requested})
	events, err := c.StdoutPipe()
	if err != nil {
		return err
	}
	if err := c.Start(); err != nil {
		return err
	}
	failedBefore := len(r.summary.failed)
	results := newResults(r.out, &r.summary)
	readErr := results.read(io.TeeReader(events, log))
	exitErr := c.Wait()
	if err := errors.Join(context.Cause(ctx), readErr); err != nil {
		return err
	}
	if exitErr != nil && len(r.summary.failed) == failedBefore {
		return fmt.Errorf("go test: %w", exitErr)
	}
	results.expect(selected)
	return nil
}

// command is interrupted instead of killed, so that a lab can remove its machines.
func (r *runner) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, program, args...)
	c.Dir, c.Stderr = r.dir, os.Stderr
	c.Cancel = func() error { return c.Process.Signal(syscall.SIGINT) }
	return c
}
