package notifiers

import (
	"context"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/proc"
)

const (
	// readerPause is the wait before a reader is restarted.
	readerPause = time.Second
	// readerGrace is how long a reader may take for the last lines after the FIFO is closed.
	readerGrace = time.Second
)

// superviseReader keeps a FIFO's reader running. Call it before registering the FIFO's cleanup: the
// FIFO is then closed first, and the reader gets the last lines.
func superviseReader(env *startup.Env, f *config.NotifyFIFO) error {
	as, err := startup.User(f.User)
	if err != nil || f.Reader.Path == "" {
		return err
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	stopping, done := make(chan struct{}), make(chan struct{})
	c := proc.Command{
		Path: f.Reader.Path, Args: append(append([]string{}, f.Reader.Args...), f.Path), Env: proc.Env("SOLEVIP_NODE=" + env.Node), User: as,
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
			case <-stopping:
				return
			case <-time.After(readerPause):
				env.Log.Warn("the reader of notifications ended, and is started again", "reader", c.Path, "error", err)
			}
		}
	}()
	env.OnStop("reader of "+f.Path, func() error {
		close(stopping)
		select {
		case <-done:
		case <-time.After(readerGrace):
		}
		cancel(context.DeadlineExceeded)
		<-done
		return nil
	})
	return nil
}

// chown gives a FIFO to "user" or "user:group".
func chown(path, name string) error {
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
