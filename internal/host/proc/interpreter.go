package proc

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/solevip/solevip/internal/problem"
)

// headLength is how much of a program the kernel reads to find its interpreter (BINPRM_BUF_SIZE).
const headLength = 256

// CheckStart says why the kernel would not start a script, with the remedy behind a semicolon. The
// kernel's own errors mislead: it says "no such file" of a script with Windows line endings. A file
// that can't be read is not judged. The error wraps ENOEXEC if [RunText] runs the script all the same.
func CheckStart(path string) error {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}
	if _, err := exec.LookPath(path); os.Geteuid() == 0 && info.Mode()&0o111 != 0 && errors.Is(err, fs.ErrPermission) {
		return cannotStart(path+" is on a file system that allows no programs (noexec)", "move it, or mount that file system without noexec")
	}
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	head, err := io.ReadAll(io.LimitReader(f, headLength))
	if err != nil {
		return nil
	}
	words, err := interpreterOf(path, head)
	if len(words) == 0 {
		return err
	}
	return checkInterpreter(path, words)
}

// interpreterOf returns the words behind #!, and none for a binary.
func interpreterOf(path string, head []byte) ([]string, error) {
	line, _, _ := strings.Cut(string(head), "\n")
	rest, script := strings.CutPrefix(line, "#!")
	switch {
	case strings.HasPrefix(line, "\xff\xfe"), strings.HasPrefix(line, "\xfe\xff"):
		return nil, cannotStart(path+" is saved as UTF-16", "save it as UTF-8 without a byte-order mark")
	case strings.HasPrefix(line, "\ufeff"):
		return nil, needsShell{cannotStart(path+" begins with a byte-order mark", "save it as UTF-8 without one")}
	case !script && bytes.IndexByte(head, 0) >= 0:
		return nil, nil
	case !script && strings.HasSuffix(line, "\r"):
		return nil, windowsLines(path)
	case !script || strings.TrimSpace(rest) == "":
		return nil, needsShell{cannotStart(path+" doesn't begin with #! and an interpreter", "make its first line #!/bin/sh")}
	case strings.Contains(rest, "\r") && !toleratesCR(rest):
		return nil, windowsLines(path)
	}
	return strings.Fields(rest), nil
}

// needsShell is the error of a text that the kernel doesn't start, and that [RunText] has /bin/sh read.
type needsShell struct{ error }

func (e needsShell) Unwrap() []error { return []error{e.error, syscall.ENOEXEC} }

func windowsLines(path string) error {
	return cannotStart(path+" has Windows line endings (CRLF)", "run "+problem.Command("sed", "-i", `s/\r$//`, path))
}

func cannotStart(why, remedy string) error {
	return problem.Problem{Code: problem.ProgramCannotRun, What: why + ", so it can't be started", Remedy: remedy}
}

// toleratesCR reports whether a first line works with a carriage return at its end. Perl ignores
// one behind its options.
func toleratesCR(line string) bool {
	return strings.Contains(line, "/perl ")
}

func checkInterpreter(path string, words []string) error {
	name := words[0]
	_, err := exec.LookPath(filepath.Join("/", name)) // programs run in the root directory
	if err == nil && filepath.Base(name) == "env" && len(words) == 2 && !strings.HasPrefix(words[1], "-") && os.Getenv("PATH") != "" {
		name = words[1]
		_, err = exec.LookPath(name)
	}
	if err != nil && (os.Geteuid() == 0 || !errors.Is(err, fs.ErrPermission)) {
		return problem.Problem{
			Code: problem.ProgramCannotRun, What: fmt.Sprintf("%s needs the interpreter %q, which is not installed on this machine", path, name),
			Remedy: "install it, or correct the script's first line",
		}
	}
	return nil
}
