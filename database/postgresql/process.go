package postgresql

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/locate"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/postmaster"
	"github.com/solevip/solevip/database/postgresql/internal/settings"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/internal/host/proc"
)

// process starts, stops and kills the server.
type process struct {
	pg        *instance
	conns     *connections
	lifecycle *lifecycle
}

// Start starts the server as a standby, which keeps all of its WAL whatever its role.
// [Server.Follow] removes errant transactions.
func (p *process) Start(ctx context.Context, role database.Role) error {
	// A crashed server ends by itself, and one that has just been started writes its pid file.
	err := poll.Until(ctx, func() (bool, error) {
		if p.lifecycle.crashed() || p.lifecycle.lingers() || !p.pg.postmaster().Runs() && p.pg.kernel().Process() == dbstate.ProcessRuns {
			return false, errors.New("a process of the server is starting or exiting")
		}
		return true, nil
	})
	if err != nil {
		return err
	}
	if !p.pg.postmaster().Runs() {
		if err := p.prepare(ctx, role); err != nil {
			return err
		}
		if err := p.launchWithLimits(ctx); err != nil {
			return err
		}
	}
	if err := p.awaitReady(ctx); err != nil {
		return err
	}
	return p.pg.exchange().Forget()
}

// prepare makes the server start as a standby.
func (p *process) prepare(ctx context.Context, role database.Role) error {
	if pgsql.Listens(p.pg.endpoint().Socket()) {
		others, _ := p.pg.others(ctx)
		if i := slices.IndexFunc(others, func(o locate.Other) bool { return o.Runs && o.Port == p.pg.o.Port }); i >= 0 {
			return fmt.Errorf("%s has the server's port", others[i].Unit)
		}
		return errUnseen
	}
	if err := p.killListed(ctx, p.pg.processes); err != nil { // no server starts while the old shared memory is in use
		return err
	}
	if err := p.pg.exchange().Fix(); err != nil {
		return fmt.Errorf("restore the data that were being replaced: %w", err)
	}
	if p.pg.exchange().Pending() { // new data are in place, and an interrupted rewind was the old data's
		if err := p.pg.data().RemoveRewindDir(); err != nil {
			return err
		}
	}
	if p.pg.data().RewindUnfinished() {
		return errRuined
	}
	mark, _ := p.pg.data().Read(datadir.StandbyFile) // see [datadir.OperatorRecovery]
	if err := p.pg.data().Write(datadir.StandbyFile, string(mark)); err != nil {
		return err
	}
	p.pg.exchange().ShareLostAndFound()
	if role == database.Replica {
		p.lifecycle.spaces.Starting(ctx, p.pg.exchange(), p.spaceRecords)
	}
	if role == database.Primary { // it has all WAL, and no server to stream from
		return p.pg.autoconf().Configure(autoconf.Set("primary_conninfo", ""))
	}
	return nil
}

// spaceRecords lists the records about tablespaces that a stopped standby has yet to apply.
func (p *process) spaceRecords(ctx context.Context) string {
	c, err := p.pg.programs.Control(ctx)
	if err != nil || c.Primary {
		return ""
	}
	later, _, _ := p.pg.data().LaterTimelines(c)
	var out strings.Builder
	for _, id := range append([]wal.Timeline{c.Timeline()}, later...) {
		from := max(c.Checkpoint.End-1, c.Minimum.End)
		if h, err := p.pg.data().History(id); err == nil {
			from = max(from, h[len(h)-1].Begin)
		}
		text, _ := p.pg.programs.Output(ctx, "pg_waldump", "--rmgr=Tablespace", "--path="+p.pg.data().WALPath(""), fmt.Sprintf("--timeline=%d", id), "--start="+from.String())
		out.WriteString(text) // it always fails, at the end of the WAL
	}
	return out.String()
}

// launch starts the server, and returns when it listens, or has ended.
func (p *process) launch(ctx context.Context) error {
	var err error
	switch {
	case p.pg.o.Control != "":
		err = tool.Control(ctx, p.pg.o.Control, "start")
	case p.lifecycle.handedOver.Swap(nil) != nil:
		err = p.startUnitUntilItListens(ctx)
	default:
		err = p.startUnit(ctx)
	}
	if err != nil {
		return err
	}
	seen, since := false, time.Now()
	return poll.Until(ctx, func() (bool, error) {
		if at := p.pg.endpoint(); pgsql.Listens(at.Socket()) || at.Verify(p.pg.postmaster()) != nil { // the login reports that
			return true, nil
		}
		runs := p.pg.postmaster().Runs()
		seen = seen || runs
		if !runs && (seen || time.Since(since) > 10*time.Second) {
			return true, errors.New("the server exited during startup; see the PostgreSQL log")
		}
		return false, errors.New("the server doesn't listen yet")
	})
}

// awaitReady waits until the server accepts queries. A standby must first reach a consistent state.
func (p *process) awaitReady(ctx context.Context) error {
	// Each refused login costs the starting server a process, and a line in its log.
	poll.Briefly(ctx, time.Second, func() (bool, error) { return !p.pg.kernel().Starting(), nil })
	return poll.Until(ctx, func() (bool, error) {
		brief, cancel := context.WithTimeoutCause(ctx, time.Second, errors.New("no response within a second"))
		defer cancel()
		c, err := p.conns.session(brief) // a slow login goes on, and serves a later round
		if err == nil {
			c.Close()
			p.conns.checks.Warm()
			p.conns.warm()
		} else if settings.LacksLocale(err) { // waiting doesn't fix that
			return true, fmt.Errorf("%w; install the locales that its databases need", err)
		} else if !p.pg.postmaster().Runs() {
			return true, errors.New("the server exited during startup; see the PostgreSQL log")
		}
		_, rejected := errors.AsType[*database.LoginError](err)
		return err == nil || rejected, err
	})
}

// recover starts the server with newly copied data. Its disk activity counts as progress.
func (p *process) recover(ctx context.Context) error {
	gauge.Work(ctx, "the rebuilt server is starting and replaying WAL")
	defer gauge.Watch(ctx, p.pg.diskWork)()
	return p.Start(ctx, database.Replica)
}

// Shutdown ends the server in an orderly way, and returns when it has ended. Commits that wait for a
// replica are never acknowledged. It waits for the last checkpoint, and only briefly for replicas
// and the archiver.
func (p *process) Shutdown(ctx context.Context) error { return p.shutdown().Run(ctx) }

func (p *process) shutdown() postmaster.Shutdown {
	return postmaster.Shutdown{Postmaster: p.pg.postmaster(), Processes: p.pg.processes, Log: p.pg.o.Log, Clean: func(ctx context.Context) bool {
		c, err := p.pg.programs.Control(ctx)
		return err == nil && c.Clean
	}}
}

// Kill ends all working processes, since one could acknowledge a commit after the postmaster has
// died. It doesn't wait until the kernel has freed their memory.
func (p *process) Kill(ctx context.Context) error {
	if err := p.killListed(ctx, p.pg.kernel().Working); !errors.Is(err, errUnseen) {
		return err
	}
	return p.killListed(ctx, p.pg.processes) // a new child has the socket until its very end
}

// orphanTime limits the wait for the newest children of a dead postmaster.
const orphanTime = 200 * time.Millisecond

// killListed ends the postmaster, and then signals the listed processes until none is left.
func (p *process) killListed(ctx context.Context, list func() []local.Process) error {
	if one := p.pg.postmaster(); one.Runs() {
		// The postmaster's death ends a subscription worker's wait for the standby. It would then
		// confirm those rows to the publisher.
		for _, child := range list() {
			if postmaster.AppliesSubscription(child) {
				_ = child.Signal(syscall.SIGKILL) // the loop below reports one that stays
			}
		}
		if err := one.Kill(ctx); err != nil {
			return err
		}
	}
	err := poll.Until(ctx, func() (bool, error) {
		left := list()
		if len(left) == 0 {
			return true, nil
		}
		for _, one := range left {
			if err := one.Signal(syscall.SIGKILL); err != nil {
				return true, err
			}
		}
		return false, fmt.Errorf("process %d was killed and is still there", left[0].ID)
	})
	if err != nil {
		return err
	}
	poll.Briefly(ctx, orphanTime, func() (bool, error) { return !pgsql.Listens(p.pg.endpoint().Socket()), nil })
	if pgsql.Listens(p.pg.endpoint().Socket()) {
		return errUnseen
	}
	return p.pg.data().RemoveStaleLocks(p.pg.endpoint().Socket())
}

var errUnseen = errors.New("the server listens, but its process isn't seen: does it run in a container of its own?")

// KillCommand offers none during a start, which a kill would only prolong.
func (p *process) KillCommand() string {
	if p.pg.kernel().Starting() {
		return ""
	}
	return p.pg.postmaster().KillCommand()
}

func (p *process) TestDisks(ctx context.Context) error {
	return local.TestDisks(ctx, p.pg.directories())
}

// Environment is empty, because the server always starts as a standby.
func (p *process) Environment(database.Role) string { return "" }

// startUnit starts the service. A start that is under way, as at boot, is joined: a restart would
// kill its server. If that start was for a server that has ended since, another one follows.
func (p *process) startUnit(ctx context.Context) error {
	state := p.unitState(ctx)
	if state == "activating" {
		if err := p.startOrJoin(ctx); err == nil && p.pg.postmaster().Runs() {
			return nil
		}
		state = p.unitState(ctx)
	}
	if err := unit.Named(p.pg.o.Unit).MayStart(); err != nil {
		return err
	}
	if state == "active" && !p.pg.postmaster().Runs() { // the unit has not noticed the end of its server
		return tool.Control(ctx, "systemctl", "restart", p.pg.o.Unit)
	}
	return p.startOrJoin(ctx)
}

func (p *process) startOrJoin(ctx context.Context) error {
	return unit.Named(p.pg.o.Unit).Start(ctx, func() bool { return p.pg.kernel().Process() == dbstate.ProcessGone })
}

// startUnitUntilItListens leaves the rest of the start to systemd. Debian's pg_ctlcluster keeps
// probing a ready server for two seconds, during which the primary would have no standby. It probes
// even longer if the server stops meanwhile, so use this only if no rewind is expected.
func (p *process) startUnitUntilItListens(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	started := make(chan error, 1)
	go func() {
		defer cancel()
		started <- p.startUnit(ctx)
	}()
	deaf := poll.Until(ctx, func() (bool, error) { return pgsql.Listens(p.pg.endpoint().Socket()), nil })
	cancel() // that ends systemctl, and not its job
	if err := <-started; deaf != nil {
		return err
	}
	return nil
}

// unitState returns the service's ActiveState, or "" if it is unknown.
func (p *process) unitState(ctx context.Context) string {
	path, err := exec.LookPath("systemctl")
	if err != nil {
		return ""
	}
	r, err := proc.Run(ctx, proc.Command{Path: path, Args: []string{"is-active", p.pg.o.Unit}, Env: proc.Env()})
	if err != nil {
		return ""
	}
	return r.LastLine()
}

// OverrideLimits makes the next start use at least the limits that a standby needs. The unit calls
// it too, so that a manual start and a boot work alike. That start also doesn't read the archive:
// see [autoconf.NoArchive].
func (p *process) OverrideLimits(ctx context.Context) error {
	p.pg.plantSlots()
	if err := p.isolateStart(ctx); err != nil {
		p.pg.o.Log.Warn("could not turn restore_command off for this start; the server may replay archived WAL before solevip has checked its timeline", "err", err)
	}
	if err := p.pg.limits().Write(nil); err != nil { // a start that failed may have left some
		return err
	}
	// Commits wait for this start after a switchover, and to read the limits takes six programs.
	if p.lifecycle.sameLimits.Swap(false) && p.lifecycle.handedOver.Load() != nil {
		return nil
	}
	short, err := p.pg.limits().Shortfalls(ctx)
	if err != nil {
		p.pg.o.Log.Warn("could not read the primary's max_connections and similar limits from pg_control; starting with the configured values", "err", err)
	}
	for _, f := range short {
		p.pg.o.Log.Warn("a standby needs a higher value, so the server starts with that", "setting", f.Name, "configured", f.Configured, "needed", f.Needed)
	}
	return p.pg.limits().Write(short)
}

// RestoreLimits undoes [Server.OverrideLimits] after the server has read its files.
func (p *process) RestoreLimits(ctx context.Context) error { return p.pg.limits().Restore(ctx) }

// launchWithLimits starts the server with at least the limits that a standby needs, and waits until
// it answers. If it fails for a limit all the same, the error names the setting.
func (p *process) launchWithLimits(ctx context.Context) error {
	// A start that systemd has begun has its own overrides, and its server may be reading them now.
	if p.pg.o.Control == "" && p.unitState(ctx) == "activating" {
		err := p.startOrJoin(ctx)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err == nil && p.pg.postmaster().Runs():
			return p.awaitReady(ctx)
		}
	}
	if err := p.OverrideLimits(ctx); err != nil {
		return err
	}
	err := p.launch(ctx)
	if err == nil {
		err = p.RestoreLimits(ctx)
	} else {
		err = errors.Join(err, p.pg.limits().Write(nil), p.pg.autoconf().BlockArchive(false))
	}
	if err == nil {
		err = p.awaitReady(ctx)
	}
	if err == nil || p.pg.postmaster().Runs() {
		return err
	}
	short, _ := p.pg.limits().Shortfalls(ctx) // the WAL that it replayed may have raised one
	for _, f := range short {
		err = fmt.Errorf("%v: %w", f, err)
	}
	return err
}
