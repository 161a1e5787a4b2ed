package relaysync

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/proc"
)

// Configured is the value that a server's option files and command line give the variable, as SQL.
// sections are the arguments with which my_print_defaults prints the server's.
func Configured(ctx context.Context, process int, sections ...string) (string, error) {
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", process))
	if err != nil {
		return "", err
	}
	program, err := exec.LookPath("my_print_defaults")
	if err != nil {
		return "", err
	}
	given := strings.Split(string(line), "\x00")
	files := slices.DeleteFunc(slices.Clone(given), func(option string) bool {
		return !strings.HasPrefix(option, "--defaults-") && option != "--no-defaults"
	})
	r, err := proc.Run(ctx, proc.Command{Path: program, Args: append(files, sections...), Env: proc.Env(), Timeout: 5 * time.Second, Quiet: true})
	if err != nil {
		return "", err
	}
	if r.Code != 0 { // its output may hold passwords
		return "", fmt.Errorf("my_print_defaults ended with status %d", r.Code)
	}
	return valueIn(append(strings.Split(string(r.Output), "\n"), given...))
}

// valueIn is the value of the last option that sets the variable.
func valueIn(options []string) (string, error) {
	for _, option := range slices.Backward(options) {
		name, value, _ := strings.Cut(strings.TrimPrefix(option, "--"), "=")
		if strings.TrimPrefix(strings.ReplaceAll(name, "-", "_"), "loose_") != Variable {
			continue
		}
		if _, err := strconv.ParseUint(value, 10, 32); err != nil {
			return "", fmt.Errorf("the server's own %s is not a plain number", Variable)
		}
		return value, nil
	}
	return "DEFAULT", nil
}
