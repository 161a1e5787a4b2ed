package model

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
)

// unlimited is the bound that the models don't count down.
const unlimited = 255

// search has the settings that a model reads from its environment. The strings are its mtype names.
type search struct {
	protection, kind, without, target string
	takes, acceptedLosses, ttl        int
}

func (s search) String() string {
	return strings.Join(strings.Fields(strings.Join([]string{s.without, s.target, s.protection, s.kind}, " ")), ",")
}

// verifier is the program that Spin generates from a model.
type verifier struct {
	path   string
	values map[string]int // of the mtype names
	depth  int            // the longest history that it can follow
}

var (
	declaration = regexp.MustCompile(`mtype = \{([^}]*)\}`)
	word        = regexp.MustCompile(`\w+`)
	storyLine   = regexp.MustCompile(`(?m)^> .*`)
	stored      = regexp.MustCompile(`\S+ states, stored`)
	truncation  = regexp.MustCompile(`max search depth too small|Search not completed|out of memory|reached -DMEMLIM`)

	errTruncated = errors.New("the search was not exhaustive")
)

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// compile builds a verifier that stores every state in full, so no hash collision can hide one.
func compile(t *testing.T, model string, depth int) verifier {
	t.Helper()
	need.Programs(t, "spin", "gcc")
	dir := t.TempDir()
	v := verifier{path: filepath.Join(dir, "pan"), values: map[string]int{"": 0}, depth: depth}
	for _, file := range []string{"common.h", model} {
		text := read(t, file)
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, list := range declaration.FindAllStringSubmatch(text, -1) {
			for _, name := range slices.Backward(word.FindAllString(list[1], -1)) { // as Spin numbers them
				v.values[name] = len(v.values)
			}
		}
	}
	for _, line := range []string{"spin -a " + model, "gcc -w -O1 -DSAFETY -DNOREDUCE -DNOFAIR -DMEMLIM=3500 -o pan pan.c"} {
		args := strings.Fields(line)
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}
	}
	return v
}

// run returns the history that leads to a failed assertion, or nil if an exhaustive search finds none.
func (v verifier) run(t *testing.T, s search) ([]string, error) {
	t.Helper()
	env := append(os.Environ(), fmt.Sprint("takes=", s.takes), fmt.Sprint("acceptedLosses=", s.acceptedLosses),
		fmt.Sprint("ttl=", s.ttl))
	for key, name := range map[string]string{"protection": s.protection, "kind": s.kind, "without": s.without, "target": s.target} {
		value, known := v.values[name]
		if !known {
			t.Fatalf("the model has no %s", name)
		}
		env = append(env, fmt.Sprint(key, "=", value))
	}
	dir := t.TempDir()
	pan := func(flags ...string) string {
		cmd := exec.CommandContext(t.Context(), "nice", append([]string{"timeout", "20m", v.path, "-n", "-w20", fmt.Sprint("-m", v.depth)}, flags...)...)
		cmd.Dir, cmd.Env = dir, env
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("verifier: %v\n%s", err, out)
		}
		return string(out)
	}
	out := pan("-E") // a state without a next step is no error
	t.Log(stored.FindString(out))
	switch {
	case strings.Contains(out, "assertion violated 0"):
		if story := storyLine.FindAllString(pan("-r", "-S"), -1); story != nil {
			return story, nil
		}
	case truncation.MatchString(out):
		return nil, fmt.Errorf("%w:\n%s", errTruncated, out)
	case strings.Contains(out, "errors: 0"):
		return nil, nil
	}
	return nil, fmt.Errorf("unexpected result:\n%s", out)
}

// holds requires that no history breaks any property.
func (v verifier) holds(t *testing.T, s search) {
	t.Run("holds/"+s.String(), func(t *testing.T) {
		switch story, err := v.run(t, s); {
		case err != nil:
			t.Fatal(err)
		case story != nil:
			t.Fatal(ending(story))
		}
	})
}

// finds requires of each search a history that reaches its event, or breaks its property.
func (v verifier) finds(t *testing.T, group string, searches []search) {
	for _, s := range searches {
		t.Run(group+"/"+s.String(), func(t *testing.T) {
			story, err := v.run(t, s)
			if err != nil {
				t.Fatal(err)
			}
			if !slices.Contains(story, "> found "+s.target) {
				t.Errorf("no history reaches the assertion %s", s.target)
			}
			t.Log(ending(story))
		})
	}
}

// ending shortens a history, because a depth-first search makes long detours.
func ending(story []string) string {
	return fmt.Sprintf("a history of %d lines ends with:\n%s", len(story), strings.Join(story[max(len(story)-40, 0):], "\n"))
}
