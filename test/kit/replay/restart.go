package replay

import (
	"crypto/sha256"
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
)

// ErrOtherProgram means that the running tests were built with -race, -cover or an overlay, or from
// a source that has changed since. Building them again would test something else.
var ErrOtherProgram = errors.New("this program is not a plain build of the source in the working directory")

// programDir is the variable that tells the seeded program which directory it was built in.
const programDir = "SOLEVIP_REPLAY_DIR"

// restartSeeded replaces this process with the same tests on the seeded runtime, or says why not.
func restartSeeded() error {
	dir, err := os.MkdirTemp("", "solevip-replay-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	program := filepath.Join(dir, filepath.Base(os.Args[0]))
	if err := isPlainBuild(program); err != nil {
		return err
	}
	if err := buildSeeded(program, nil); err != nil {
		return err
	}
	return syscall.Exec(program, os.Args, append(os.Environ(), programDir+"="+dir))
}

// removeProgram removes what restartSeeded built, now that it runs.
func removeProgram() {
	if dir := os.Getenv(programDir); dir != "" {
		_ = os.RemoveAll(dir) // a temporary directory that stays harms no test
		_ = os.Unsetenv(programDir)
	}
}

// isPlainBuild builds the source as it is, and compares the result with the running program.
func isPlainBuild(scratch string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	running, err := inspect(self)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrOtherProgram, err)
	}
	if running.symbols {
		err = goTest(nil, "-c", "-o", scratch)
	} else { // go lays out a program that it is to run differently
		err = goTest([]string{"COPY=" + scratch}, "-count=1", "-exec", `sh -c 'cp "$0" "$COPY"'`)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrOtherProgram, err)
	}
	plain, err := inspect(scratch)
	if err == nil && plain != running {
		return ErrOtherProgram
	}
	return err
}

// build is what two programs from one source have in common.
type build struct {
	sum     string // of code and constants
	symbols bool
}

func inspect(program string) (build, error) {
	f, err := elf.Open(program)
	if err != nil {
		return build{}, err
	}
	defer f.Close()
	sum := sha256.New()
	for _, s := range f.Sections {
		if s.Name == ".text" || s.Name == ".rodata" || s.Name == ".noptrdata" {
			if _, err := io.Copy(sum, s.Open()); err != nil {
				return build{}, err
			}
		}
	}
	return build{string(sum.Sum(nil)), f.Section(".symtab") != nil}, nil
}
