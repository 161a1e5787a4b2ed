package packages

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// tryShell runs commands in a directory until one fails. $TOP is this repository. git has an
// author, and none of the user's settings.
func tryShell(dir, commands string, args ...string) (string, error) {
	top, err := filepath.Abs("../..")
	if err != nil {
		return "", err
	}
	c := exec.Command("sh", append([]string{"-euc", commands, "sh"}, args...)...)
	c.Dir = dir
	c.Env = append(c.Environ(), "TOP="+top, "LC_ALL=C", "GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_CONFIG_NOSYSTEM=1",
		"GIT_AUTHOR_NAME=test", "GIT_AUTHOR_EMAIL=test@example.org", "GIT_COMMITTER_NAME=test", "GIT_COMMITTER_EMAIL=test@example.org")
	out, err := c.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func shell(t *testing.T, dir, commands string, args ...string) string {
	t.Helper()
	out, err := tryShell(dir, commands, args...)
	if err != nil {
		t.Fatalf("%s\n%v:\n%s", commands, err, out)
	}
	return out
}

// refused expects the commands to fail, and to give this reason.
func refused(t *testing.T, dir, commands, reason string) {
	t.Helper()
	if out, err := tryShell(dir, commands); err == nil || !strings.Contains(out, reason) {
		t.Errorf("%s\nwant a failure with %q, got %v:\n%s", commands, reason, err, out)
	}
}
