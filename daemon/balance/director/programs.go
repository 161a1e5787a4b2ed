package director

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/solevip/solevip/daemon/balance"
	"github.com/solevip/solevip/internal/host/proc"
)

// Program is run after the events that have its Server, Real and Up.
type Program struct {
	Server  *balance.VirtualServer
	Real    *balance.RealServer
	Up      bool
	AtStop  bool // also when the daemon stops
	Command proc.Command
}

const (
	programTimeout = 30 * time.Second // of a command that has none and is not detached
	closeTimeout   = 10 * time.Second // for all that wait when the director closes
	queuedEach     = 16               // room in the queue for each program
)

// programs runs one program at a time, so that a server's "up" never overtakes its "down".
// A detached program is waited for only briefly.
type programs struct {
	all    []Program
	log    *slog.Logger
	queue  chan proc.Command
	cancel context.CancelFunc
	done   chan struct{}
}

func startPrograms(all []Program, log *slog.Logger) *programs {
	ctx, cancel := context.WithCancel(context.Background())
	p := &programs{all: all, log: log, queue: make(chan proc.Command, queuedEach*len(all)), cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		for c := range p.queue {
			if err := run(ctx, c); err != nil {
				log.Warn("program failed", "path", c.Path, "error", err)
			}
		}
	}()
	return p
}

func run(ctx context.Context, c proc.Command) error {
	if err := proc.CheckAs(c.Path, c.User); err != nil {
		return err
	}
	c.Timeout, c.KeepChildren = cmp.Or(c.Timeout, programTimeout), true
	res, err := proc.RunText(ctx, c)
	if err == nil && res.Code != 0 {
		return fmt.Errorf("exit status %d: %s", res.Code, res.LastLine())
	}
	return err
}

func (p *programs) enqueue(e balance.Event, stopping bool) {
	for _, one := range p.all {
		if one.Server != e.Server || one.Real != e.Real || one.Up != e.Up || e.NeverUp || stopping && !one.AtStop {
			continue
		}
		select {
		case p.queue <- one.Command:
		default:
			p.log.Warn("program skipped, because too many are waiting", "path", one.Command.Path)
		}
	}
}

func (p *programs) close() {
	defer p.cancel()
	defer time.AfterFunc(closeTimeout, p.cancel).Stop()
	close(p.queue)
	<-p.done
}
