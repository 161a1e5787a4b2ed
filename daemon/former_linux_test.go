package daemon

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"
)

// A daemon with other directories has other locks, and the same name.
func TestANameKeepsASecondDaemonOut(t *testing.T) {
	name := fmt.Sprintf("solevip/test/%d/%s", os.Getpid(), t.Name()) // the whole network namespace shares it
	release, err := Alone(name)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Alone(name); !errors.Is(err, ErrInUse) {
		t.Errorf("a second one: %v", err)
	}
	if other, err := Alone(name + "2"); err != nil {
		t.Errorf("another node: %v", err)
	} else {
		defer other()
	}
	time.AfterFunc(lockPatience/10, func() { release() }) // one that was killed is torn down by now
	again, err := Alone(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := again(); err != nil {
		t.Error(err)
	}
}
