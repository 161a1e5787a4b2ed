package host

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A daemon that is started again while its killed former self is still being torn down waits for
// it.
func TestLockWaitsForAFormerProcessToBeGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		unlock, err := LockDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		released := time.AfterFunc(lockTimeout/10, func() { unlock() })
		defer released.Stop()
		again, err := LockDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		if err := again(); err != nil {
			t.Error(err)
		}
	})
}

func TestLockIsForOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "made")
		unlock, err := LockDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := LockDir(dir); err == nil || !strings.Contains(err.Error(), "another solevip uses this directory") {
			t.Errorf("a second lock: %v", err)
		}
		if err := unlock(); err != nil {
			t.Fatal(err)
		}
		if unlock, err = LockDir(dir); err != nil {
			t.Fatal(err)
		}
		if err := unlock(); err != nil {
			t.Error(err)
		}
	})
}

// A daemon with other directories has other locks, and the same name.
func TestANameKeepsASecondDaemonOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		name := fmt.Sprintf("solevip/test/%d/%s", os.Getpid(), t.Name()) // the whole network namespace shares it
		release, err := LockName(name)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := LockName(name); !errors.Is(err, ErrInUse) {
			t.Errorf("a second one: %v", err)
		}
		if other, err := LockName(name + "2"); err != nil {
			t.Errorf("another node: %v", err)
		} else {
			defer other()
		}
		time.AfterFunc(lockTimeout/10, func() { release() }) // one that was killed is torn down by now
		again, err := LockName(name)
		if err != nil {
			t.Fatal(err)
		}
		if err := again(); err != nil {
			t.Error(err)
		}
	})
}
