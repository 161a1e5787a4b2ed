package unit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/host/systemctl"
	"github.com/solevip/solevip/internal/service"
)

// stop is one call of Stop. It uses more force as its time runs out, because a stop that fails costs
// the node its power.
type stop struct {
	it        *item
	hurryAt   time.Time // from then on the stop waits for no other unit
	killAt    time.Time
	killPause time.Duration // between two kills; it lets ExecStopPost clean up

	asked     bool // systemd was asked to stop the unit
	signalled bool // its processes got a signal from here
}

func newStop(ctx context.Context, it *item) *stop {
	end, limited := ctx.Deadline()
	if !limited {
		end = time.Now().Add(service.DefaultTimeout)
	}
	total := time.Until(end)
	reserve := min(service.KillReserve, total/3)
	return &stop{it: it, hurryAt: end.Add(-total / 2), killAt: end.Add(-reserve), killPause: reserve / 3}
}

func (st *stop) run(ctx context.Context) error {
	var last error
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, 250*time.Millisecond) {
		s, err := resolve(ctx, st.it.name)
		if err == nil {
			if err := st.it.m.checkOwner(s.id()); err != nil {
				return err
			}
			err = st.step(ctx, s)
		}
		if err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if !sleep.For(ctx, pause) {
			return last
		}
	}
}

// step does what is due. It returns nil when the unit is stopped, and otherwise the reason.
func (st *stop) step(ctx context.Context, s status) error {
	wasOpen := st.it.m.gates.isOpen(s.id())
	errGate := st.it.m.gates.close(s.id())
	if errGate == nil && wasOpen && s.idle() {
		return errors.New("the unit may have started before solevip blocked further starts")
	}
	units, err := s.withParts(ctx, st.it.m.o.Units)
	if err != nil {
		return err
	}
	if time.Now().After(st.killAt) {
		st.killAt = time.Now().Add(st.killPause)
		if names := signal(units, syscall.SIGKILL); names != "" {
			st.signalled = true
			st.it.env.Note("killed " + names + ", because stop_timeout was running out")
		}
	}
	if busy := slices.DeleteFunc(slices.Clone(units), status.idle); len(busy) > 0 {
		if err := st.ask(ctx, busy); err != nil {
			return err
		}
		return fmt.Errorf("%s is still %s%s", busy[0].id(), busy[0].phase(), busy[0].seeJournal())
	}
	switch left, err := remains(units); {
	case err != nil:
		return err
	case left != "":
		st.terminate(units)
		return errors.New(left)
	}
	st.resetFailed(ctx, s)
	if errGate != nil {
		st.it.env.Note("the unit can still be started by hand: " + errGate.Error())
	}
	return nil
}

// ask queues the stop, which also cancels a start. It does so at each step, because somebody else's
// job may have replaced it.
func (st *stop) ask(ctx context.Context, busy []status) error {
	mode := "replace"
	if st.asked && (time.Now().After(st.hurryAt) || waitForDaemon(ctx, busy)) {
		mode = "ignore-dependencies"
	}
	args := []string{"stop", "--no-block", "--job-mode=" + mode, "--"}
	for _, s := range busy {
		args = append(args, s.id())
	}
	_, err := systemctl.Run(ctx, args...)
	st.asked = true
	return err
}

// waitForDaemon reports whether the units' jobs wait for the end of this daemon, as at shutdown.
func waitForDaemon(ctx context.Context, units []status) bool {
	var later []string
	for _, s := range units {
		for _, name := range s.p.List("Before") {
			if s.p["ActiveState"] != "deactivating" && (name == daemonUnit() || strings.HasPrefix(name, orderPrefix)) {
				later = append(later, name)
			}
		}
	}
	all, _ := show(ctx, later...)
	return slices.ContainsFunc(all, status.hasJob)
}

// terminate ends what systemd has left running, as it does with KillMode=process.
func (st *stop) terminate(units []status) {
	if st.signalled {
		return
	}
	st.signalled = true
	if names := signal(units, syscall.SIGTERM); names != "" {
		st.it.env.Note("terminated " + names + ", which the unit had left running")
	}
}

// resetFailed keeps a backup's systemd from being degraded. The journal keeps the failure.
func (st *stop) resetFailed(ctx context.Context, s status) {
	if s.failed() {
		if st.asked && !st.signalled {
			st.it.env.Note("the unit did not stop cleanly: " + s.failure(ctx))
		}
		_, _ = systemctl.Run(ctx, "reset-failed", "--", s.id())
	}
}
