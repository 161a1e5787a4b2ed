package database

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/test/kit/deaddisk"
)

// scripted is a server that is started by a shell script.
type scripted struct {
	*server
	script string
}

func (s *scripted) Start(ctx context.Context, r Role) error {
	if _, err := proc.Run(ctx, proc.Command{Path: "/bin/sh", Args: []string{"-c", s.script}, Env: proc.Env()}); err != nil {
		return err
	}
	return s.server.Start(ctx, r)
}

func TestNoServerIsStartedBesideAKilledStart(t *testing.T) {
	disk, thaw := deaddisk.New(t)
	ctx, hang := deaddisk.Hang(t, disk)
	b := &bench{tape: &tape{}}
	s := &scripted{&server{tape: b.tape}, hang}
	b.Keeper = NewKeeper(Options{Group: "stuck", Server: s, Agree: b.agree, Clock: func() time.Duration { return time.Hour }})
	stuck, hangs := errors.AsType[*proc.Hanging](b.Promote(ctx, 2))
	if !hangs {
		t.Fatal("the start counts as ended")
	}
	s.script = "true"
	if err := b.Promote(t.Context(), 3); err == nil || !strings.Contains(err.Error(), stuck.Processes) {
		t.Errorf("beside it: %v", err)
	}
	want(t, b.tape.take())
	thaw()
	<-stuck.Ended
	if err := b.Promote(t.Context(), 3); err != nil {
		t.Errorf("after its end: %v", err)
	}
}
