package postgresql

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/postmaster"
	"github.com/solevip/solevip/database/postgresql/internal/settings"
	"github.com/solevip/solevip/database/postgresql/internal/shutdown"
)

func (s *Server) kernel() postmaster.Of      { return postmaster.Of(s.o.Data) }
func (s *Server) postmaster() local.Process  { return s.kernel().First() }
func (s *Server) processes() []local.Process { return s.kernel().All() }

// PID is the number of the postmaster's process, or 0 if none runs. It needs no connection.
func (s *Server) PID() int { return s.postmaster().ID }

// orphanTime is how long a look waits for the newest children of a dead postmaster.
const orphanTime = 200 * time.Millisecond

// ended reports whether no postmaster runs or listens. A child that was forked a moment before its
// death still has its socket, so the first look afterwards lets that child close it.
func (s *Server) ended(ctx context.Context) bool {
	runs := s.postmaster().Runs()
	if ran := s.ran.Swap(runs); ran && !runs {
		poll.Briefly(ctx, orphanTime, func() (bool, error) { return !pgsql.Listens(s.endpoint().Socket()) || s.postmaster().Runs(), nil })
	}
	return !runs && !pgsql.Listens(s.endpoint().Socket())
}

// process says whether a server that doesn't answer still runs.
func (s *Server) process() database.Process {
	switch p := s.kernel().Process(); {
	case p == database.ProcessGone && pgsql.Listens(s.endpoint().Socket()): // see [errUnseen]
		return database.ProcessUnknown
	case p == database.ProcessRuns && (s.crashed() || s.lingers()):
		return database.ProcessGone
	default:
		return p
	}
}

// crashed reports whether the server is about to end after a crash of one of its processes.
func (s *Server) crashed() bool {
	l := s.endsAtCrash.Load()
	return l != nil && s.kernel().Crashed(*l)
}

func (s *Server) runs() bool { return s.postmaster().Runs() || len(s.kernel().Working()) > 0 }

// lingers reports whether the postmaster that a planned move has stopped still frees its memory.
func (s *Server) lingers() bool {
	first := s.handedOver.Load()
	return first != nil && first.Runs()
}

// Start implements [database.Server]. A standby keeps all that is in its log, whatever its role:
// [Server.Follow] removes what it has too much.
func (s *Server) Start(ctx context.Context, role database.Role) error {
	// A crashed server ends by itself, and one that has just been started writes its pid file.
	err := poll.Until(ctx, func() (bool, error) {
		if s.crashed() || s.lingers() || !s.postmaster().Runs() && s.kernel().Process() == database.ProcessRuns {
			return false, errors.New("a process of the server is starting or exiting")
		}
		return true, nil
	})
	if err != nil {
		return err
	}
	if role != database.Replica {
		s.handedOver.Store(nil)
	}
	if !s.postmaster().Runs() {
		if err := s.prepare(ctx, role); err != nil {
			return err
		}
		if err := s.launchWithLimits(ctx); err != nil {
			return err
		}
	}
	if err := s.answers(ctx); err != nil {
		return err
	}
	return s.exchange().Forget()
}

// prepare has the next start be one as a standby.
func (s *Server) prepare(ctx context.Context, role database.Role) error {
	if pgsql.Listens(s.endpoint().Socket()) {
		return errUnseen
	}
	if err := s.kill(ctx, s.processes); err != nil { // no server starts while the old shared memory is in use
		return err
	}
	if err := s.exchange().Mend(); err != nil {
		return fmt.Errorf("restore the data that were being replaced: %w", err)
	}
	if s.data().RewindUnfinished() {
		return errRuined
	}
	if err := s.data().Write(datadir.StandbyFile, ""); err != nil {
		return err
	}
	s.exchange().ShareLostAndFound()
	if role == database.Replica {
		s.spaces.Starting(ctx, s.exchange(), s.spaceRecords)
	}
	if role == database.Writer { // it has everything, and nobody to get it from
		return s.autoconf().Configure(autoconf.Set("primary_conninfo", ""))
	}
	return nil
}

// launch starts the server, and returns when it listens, or has ended.
func (s *Server) launch(ctx context.Context) error {
	var err error
	switch {
	case s.o.Control != "":
		err = tool.Control(ctx, s.o.Control, "start")
	case s.handedOver.Swap(nil) != nil:
		err = s.startUnitUntilItListens(ctx)
	default:
		err = s.startUnit(ctx)
	}
	if err != nil {
		return err
	}
	seen, since := false, time.Now()
	return poll.Until(ctx, func() (bool, error) {
		if pgsql.Listens(s.endpoint().Socket()) {
			return true, nil
		}
		runs := s.postmaster().Runs()
		seen = seen || runs
		if !runs && (seen || time.Since(since) > 10*time.Second) {
			return true, errors.New("the server exited during startup; see the PostgreSQL log")
		}
		return false, errors.New("the server doesn't listen yet")
	})
}

// answers waits until the server takes questions: a standby first applies what its data need.
func (s *Server) answers(ctx context.Context) error {
	// Each refused login costs the starting server a process, and a line in its log.
	poll.Briefly(ctx, time.Second, func() (bool, error) { return !s.kernel().Starting(), nil })
	return poll.Until(ctx, func() (bool, error) {
		brief, cancel := context.WithTimeoutCause(ctx, time.Second, errors.New("no response within a second"))
		defer cancel()
		c, err := s.session(brief) // a slow login goes on, and serves a later round
		if err == nil {
			c.Close()
			s.watch.Warm()
			s.tend()
		} else if settings.LacksLocale(err) { // no waiting mends that
			return true, fmt.Errorf("%w; install the locales that its databases need", err)
		} else if !s.postmaster().Runs() {
			return true, errors.New("the server exited during startup; see the PostgreSQL log")
		}
		_, rejected := errors.AsType[*database.LoginError](err)
		return err == nil || rejected, err
	})
}

// stop ends the server in an orderly way, and returns when it has ended. Commits that wait for a
// replica are never acknowledged. It waits for the last checkpoint, and only briefly for replicas
// and the archiver.
func (s *Server) stop(ctx context.Context) error { return s.shutdown().Run(ctx) }

func (s *Server) shutdown() shutdown.Fast {
	return shutdown.Fast{Postmaster: s.postmaster(), Processes: s.processes, Log: s.o.Log, Clean: func(ctx context.Context) bool {
		c, err := s.programs.Control(ctx)
		return err == nil && c.Clean
	}}
}

// Kill implements [database.Server]. A process that still works could acknowledge a commit after
// the first one has died. It doesn't wait until the kernel has freed their memory.
func (s *Server) Kill(ctx context.Context) error {
	if err := s.kill(ctx, s.kernel().Working); !errors.Is(err, errUnseen) {
		return err
	}
	return s.kill(ctx, s.processes) // a new child has the socket until its very end
}

// kill ends the postmaster, and then signals the listed processes until none is left.
func (s *Server) kill(ctx context.Context, list func() []local.Process) error {
	if p := s.postmaster(); p.Runs() {
		if err := p.Kill(ctx); err != nil {
			return err
		}
	}
	err := poll.Until(ctx, func() (bool, error) {
		left := list()
		if len(left) == 0 {
			return true, nil
		}
		for _, p := range left {
			if err := p.Signal(syscall.SIGKILL); err != nil {
				return true, err
			}
		}
		return false, fmt.Errorf("process %d was killed and is still there", left[0].ID)
	})
	if err != nil {
		return err
	}
	poll.Briefly(ctx, orphanTime, func() (bool, error) { return !pgsql.Listens(s.endpoint().Socket()), nil })
	if pgsql.Listens(s.endpoint().Socket()) {
		return errUnseen
	}
	return s.data().RemoveStaleLocks(s.endpoint().Socket())
}

var errUnseen = errors.New("the server listens, but its process isn't seen: does it run in a container of its own?")

// AwaitExit implements [database.ExitWatcher].
func (s *Server) AwaitExit(ctx context.Context) error { return local.ProcessOf(s.PID()).AwaitExit(ctx) }
