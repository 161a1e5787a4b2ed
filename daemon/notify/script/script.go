// Package script tells of events by running programs: solevip's own way ([New]), and keepalived's ([NewKeepalived]), so
// that scripts written for it run unchanged.
//
// It owns what the programs are given. Whether they run one after the other, and what of many events they are told,
// is the lane's; the process group and the time limit are proc's. A program that fails is not run again: what it
// did until then is not known.
package script

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/solevip/solevip/daemon/notify"
	"github.com/solevip/solevip/internal/host/proc"
)

// Program is what is run.
type Program struct {
	Path string // absolute
	Args []string
}

// Options are how programs are run.
type Options struct {
	Timeout time.Duration // a longer one is killed, with all that it started
	User    proc.User
	// Detached, unless it is nil, takes the time limit away. The next program then waits only briefly.
	Detached *proc.Detached
}

// Script runs one program for every event.
type Script struct {
	p Program
	o Options
}

// New is a program that is run with the event's word as its first argument, followed by its own.
func New(p Program, o Options) *Script { return &Script{p, o} }

// Name is the program's path.
func (s *Script) Name() string { return "script " + s.p.Path }

// Deliver runs the program once for each event.
func (s *Script) Deliver(ctx context.Context, events []notify.Event, missed int) error {
	for _, e := range events {
		p := Program{s.p.Path, append([]string{e.Word()}, s.p.Args...)}
		if err := s.o.run(ctx, p, environ(e, missed)); err != nil {
			return err
		}
	}
	return nil
}

// run runs a program; any failure is final.
func (o Options) run(ctx context.Context, p Program, env []string) error {
	res, err := proc.RunText(ctx, proc.Command{
		Path: p.Path, Args: p.Args, Env: proc.Env(env...), User: o.User, Timeout: o.Timeout, KeepChildren: true,
		Detached: o.Detached,
	})
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", notify.ErrRefused, err)
	case res.Code != 0 && res.LastLine() != "":
		return fmt.Errorf("%w: %s: exit status %d: %s", notify.ErrRefused, p.Path, res.Code, res.LastLine())
	case res.Code != 0:
		return fmt.Errorf("%w: %s: exit status %d", notify.ErrRefused, p.Path, res.Code)
	}
	return nil
}

// environ is what a program is told of an event. What doesn't apply is empty.
func environ(e notify.Event, missed int) []string {
	down := ""
	if e.DownMS > 0 {
		down = strconv.FormatInt(e.DownMS, 10)
	}
	return []string{
		"SOLEVIP_EVENT=" + string(e.Kind),
		"SOLEVIP_CLUSTER=" + e.Cluster,
		"SOLEVIP_NODE=" + e.Node,
		"SOLEVIP_GROUP=" + e.Group,
		"SOLEVIP_EPOCH=" + strconv.FormatUint(e.Epoch, 10),
		"SOLEVIP_ROLE=" + string(e.Role),
		"SOLEVIP_WAS=" + string(e.Was),
		"SOLEVIP_HOLDER=" + e.Holder,
		"SOLEVIP_PREVIOUS=" + e.Previous,
		"SOLEVIP_EVIDENCE=" + e.Evidence,
		"SOLEVIP_FORK=" + e.Fork,
		"SOLEVIP_TARGET=" + e.Target,
		"SOLEVIP_OUTCOME=" + e.Outcome,
		"SOLEVIP_OPERATOR=" + e.Operator,
		"SOLEVIP_REASON=" + e.Reason,
		"SOLEVIP_DOWN_MS=" + down,
		"SOLEVIP_VERDICT=" + string(e.Verdict),
		"SOLEVIP_CODE=" + string(e.Code),
		"SOLEVIP_REMEDY=" + e.Remedy,
		"SOLEVIP_COMMAND=" + e.Command,
		"SOLEVIP_RUN_ON=" + e.RunOn,
		"SOLEVIP_TEXT=" + e.Text,
		"SOLEVIP_KEY=" + e.Key,
		"SOLEVIP_AT=" + e.At.UTC().Format(time.RFC3339Nano),
		"SOLEVIP_MISSED=" + strconv.Itoa(missed),
	}
}
