package notifiers

import (
	"context"
	"fmt"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/host/proc"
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

// chown gives a FIFO to the user of its reader.
func chown(path, name string) error {
	owner, err := startup.User(name)
	if err != nil {
		return fmt.Errorf("fifo %s: %w", path, err)
	}
	return owner.Chown(path)
}
