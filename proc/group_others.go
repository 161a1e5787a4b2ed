//go:build !linux

package proc

import (
	"errors"
	"fmt"
	"os/exec"
	"time"
)

// ownGroup refuses: a program whose children can't be killed for certain isn't run at all.
func ownGroup(*exec.Cmd, Command) error {
	return fmt.Errorf("process groups that die with the daemon need Linux: %w", errors.ErrUnsupported)
}

func awaitExit(int) (bool, error) { return false, errors.ErrUnsupported }

func hasExited(int) bool { return false }

func killGroup(int) {}

func killTree(int, string) []process { return nil }

func dyingIn([]int) []process { return nil }

func groupsBelow(int) []int { return nil }

func groupExists(int) bool { return false }

func (process) exists() bool { return false }

func note(int, []string) {}

func noteKilled(process, []string) {}

func forgetKilled(process) {}

func forget(int) {}

// EndLeftovers has nothing to do where no program is run.
func EndLeftovers(string) (int, error) { return 0, nil }

// EndDetached has nothing to do where no program is run.
func EndDetached(time.Duration) {}

func noteDetached(int) func() { return func() {} }

func terminateTree(int) []process { return nil }

func killRemaining([]process) []process { return nil }

func detach(*exec.Cmd) {}

func ordinarily(start func() error) error { return start() }
