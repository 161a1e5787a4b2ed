package wire

import (
	"context"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/proc"
)

const (
	// readerPause is how long a reader that ended is away.
	readerPause = time.Second
	// readerFarewell is how long one may take for the last lines, once the pipe is closed.
	readerFarewell = time.Second
)

// read keeps the program running that reads a pipe. At the daemon's end it has the last lines, as its pipe is closed first: register
// this before the pipe.
func (w *Wiring) read(f *config.NotifyFIFO) error {
	as, err := userOf(f.User)
	if err != nil || f.Reader.Path == "" {
		return err
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	ending, done := make(chan struct{}), make(chan struct{})
	c := proc.Command{
		Path: f.Reader.Path, Args: append(append([]string{}, f.Reader.Args...), f.Path), Env: proc.Env("SOLEVIP_NODE=" + w.Node), User: as,
		Grace: proc.CleanupTime,
	}
	go func() {
		defer close(done)
		for {
			err := proc.CheckAs(c.Path, as)
			if err == nil {
				_, err = proc.RunText(ctx, c)
			}
			select {
			case <-ending:
				return
			case <-time.After(readerPause):
				w.log.Warn("the reader of notifications ended, and is started again", "reader", c.Path, "error", err)
			}
		}
	}()
	w.undo.OnStop("reader of "+f.Path, func() error {
		close(ending)
		select {
		case <-done:
		case <-time.After(readerFarewell):
		}
		cancel(context.DeadlineExceeded)
		<-done
		return nil
	})
	return nil
}

// giveTo makes a pipe somebody's, so that they can read it.
func giveTo(path, name string) error {
	if name == "" {
		return nil
	}
	name, group, _ := strings.Cut(name, ":")
	owner, err := user.Lookup(name)
	if err != nil {
		return fmt.Errorf("fifo %s: %w", path, err)
	}
	gid := owner.Gid
	if group != "" {
		g, err := user.LookupGroup(group)
		if err != nil {
			return fmt.Errorf("fifo %s: %w", path, err)
		}
		gid = g.Gid
	}
	u, err1 := strconv.Atoi(owner.Uid)
	g, err2 := strconv.Atoi(gid)
	if err1 != nil || err2 != nil {
		return fmt.Errorf("fifo %s: %s has no number", path, name)
	}
	return os.Chown(path, u, g)
}
