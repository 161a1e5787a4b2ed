package replay

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
)

// Build makes a program of the tests in the working directory, on the seeded runtime. Sources are
// further texts to compile, by the paths of the files that they replace. With a Go that the patches
// don't fit, the runtime stays as it is.
func Build(program string, sources map[string]string) error {
	err := buildSeeded(program, sources)
	if errors.Is(err, ErrOtherGo) {
		return compile(program, sources)
	}
	return err
}

func buildSeeded(program string, sources map[string]string) error {
	tool, err := findGo()
	if err != nil {
		return err
	}
	texts, err := runtimeSources(tool.GOROOT)
	if err != nil {
		return err
	}
	texts[filepath.Join(filepath.Dir(tool.GOMOD), "test/kit/replay/unseeded.go")] = seededSwitch
	maps.Copy(texts, sources)
	return compile(program, texts, "GOROOT="+tool.GOROOT)
}

func compile(program string, sources map[string]string, env ...string) error {
	overlay, err := Overlay(filepath.Dir(program), sources)
	if err != nil {
		return err
	}
	return goTest(env, "-c", "-overlay", overlay, "-o", program)
}

// goTest runs "go test" with the settings that this program was built with.
func goTest(env []string, args ...string) error {
	args = append([]string{"test", "-vet=off"}, args...)
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			switch s.Key {
			case "-trimpath":
				args = append(args, "-trimpath="+s.Value)
			case "CGO_ENABLED":
				env = append(env, "CGO_ENABLED="+s.Value)
			}
		}
	}
	build := exec.Command("go", args...)
	build.Env = append(os.Environ(), env...)
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("go test: %w\n%s", err, out)
	}
	return nil
}

// Overlay writes sources into a directory, and returns the path to give to go's -overlay.
func Overlay(dir string, sources map[string]string) (string, error) {
	replace := map[string]string{}
	for path, text := range sources {
		replace[path] = filepath.Join(dir, fmt.Sprintf("%d.go", len(replace)))
		if err := os.WriteFile(replace[path], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, list, 0o600)
}

// goEnv is what "go env" says.
type goEnv struct{ GOROOT, GOMOD, GOMODCACHE, GOCACHE string }

// findGo gives a toolchain that go has downloaded a second path: no overlay may replace a file below
// the module cache.
func findGo() (goEnv, error) {
	var env goEnv
	out, err := exec.Command("go", "env", "-json").Output()
	if err == nil {
		err = json.Unmarshal(out, &env)
	}
	if err != nil {
		return env, fmt.Errorf("go env: %w", err)
	}
	if !strings.HasPrefix(env.GOROOT, env.GOMODCACHE+string(filepath.Separator)) {
		return env, nil
	}
	link := filepath.Join(env.GOCACHE, "solevip-"+filepath.Base(env.GOROOT))
	if err := os.Symlink(env.GOROOT, link); err != nil && !errors.Is(err, fs.ErrExist) {
		return env, err
	}
	env.GOROOT = link
	return env, nil
}
