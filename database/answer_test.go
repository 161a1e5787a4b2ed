package database

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// busy is a server that answers no look until some time.
type busy struct {
	Server
	until time.Time
	state State
	done  []string
}

func (b *busy) Look(context.Context) State {
	if time.Now().Before(b.until) {
		time.Sleep(time.Second)
		return State{}
	}
	return b.state
}

func (b *busy) Complete(context.Context) (State, error) {
	b.done = append(b.done, "complete")
	return b.state, nil
}

func (b *busy) Open(context.Context, bool) error {
	b.done = append(b.done, "open")
	return nil
}

func TestADetachDoesNotCloseABusyWriter(t *testing.T) {
	for name, row := range map[string]struct {
		silent time.Duration
		state  State
		done   []string
		fails  bool
	}{
		"an open one is left alone": {3 * time.Second, open, nil, false},
		"a closed one is opened":    {3 * time.Second, State{Up: true}, []string{"complete", "open"}, false},
		"one that hangs is named":   {time.Hour, open, nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				s := &busy{until: began.Add(row.silent), state: row.state}
				if err := OpenStep(s).Do(t.Context()); (err != nil) != row.fails || time.Since(began) > answerWithin+time.Second {
					t.Errorf("after %v: %v", time.Since(began), err)
				}
				want(t, s.done, row.done...)
			})
		})
	}
}
