package guest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// ExitError says that a command in a guest failed.
type ExitError struct {
	Code   int
	Stderr string
}

func (e *ExitError) Error() string {
	return fmt.Sprintf("exit status %d: %s", e.Code, strings.TrimSpace(e.Stderr))
}

// Quote makes a line for the shell of a program and its arguments.
func Quote(argv ...string) string {
	var words []string
	for _, arg := range argv {
		words = append(words, "'"+strings.ReplaceAll(arg, "'", `'\''`)+"'")
	}
	return strings.Join(words, " ")
}

// Run waits until the guest has booted, runs a shell script in it as root, and returns the
// script's standard output. Several can run at once. The end of ctx does not stop the script.
func (m Machine) Run(ctx context.Context, script string) (string, error) {
	return m.RunWithInput(ctx, script, "")
}

// RunWithInput is [Machine.Run] with a text as the script's standard input.
func (m Machine) RunWithInput(ctx context.Context, script, input string) (string, error) {
	var boot string
	if err := m.await(ctx, func() bool { boot = m.BootID(); return boot != "" }); err != nil {
		return "", err
	}
	job, err := os.MkdirTemp(m.Dir, "job-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(job)
	if err := m.submit(job, script, input); err != nil {
		return "", fmt.Errorf("send a command to the guest: %w", err)
	}
	read := func(name string) string {
		text, _ := os.ReadFile(filepath.Join(job, name))
		return string(text)
	}
	if err := m.await(ctx, func() bool { return read("code") != "" || m.BootID() != boot }); err != nil {
		return read("stdout"), err
	}
	code, err := strconv.Atoi(strings.TrimSpace(read("code")))
	switch {
	case err != nil:
		err = errors.New("the guest was reset before the command ended")
	case code != 0:
		err = &ExitError{Code: code, Stderr: read("stderr")}
	}
	return read("stdout"), err
}

// submit hands a job to the loop in jobs.sh.
func (m Machine) submit(job, script, input string) error {
	for name, text := range map[string]string{"script": script, "stdin": input} {
		if err := os.WriteFile(filepath.Join(job, name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	line, err := os.OpenFile(m.path("jobs.in"), os.O_WRONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(line, filepath.Base(job))
	return errors.Join(err, line.Close())
}
