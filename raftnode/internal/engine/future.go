package engine

import (
	"errors"
	"reflect"
	"time"

	"github.com/hashicorp/raft"
)

var errNoResult = errors.New("timed out")

// await waits for a future of Raft, which has no deadline of its own.
func await(f raft.Future, limit time.Duration, done <-chan struct{}) error {
	abandoned := make(chan struct{})
	defer close(abandoned)
	endWaitOn(f, abandoned)
	got := make(chan error, 1)
	go func() { got <- f.Error() }()
	t := time.NewTimer(limit)
	defer t.Stop()
	select {
	case err := <-got:
		return err
	case <-t.C:
		return errNoResult
	case <-done:
		return errNoResult
	}
}

// endWaitOn makes f.Error return when the channel is closed. At its shutdown, Raft never resolves
// the futures in its queues. They have an exported field for this case, but Raft leaves it nil and
// hides their types. Only Error reads the field, so setting it before that call is no race.
func endWaitOn(f raft.Future, closed chan struct{}) {
	future := reflect.Indirect(reflect.ValueOf(f))
	if field := future.FieldByName("ShutdownCh"); field.CanSet() {
		field.Set(reflect.ValueOf(closed))
	}
}
