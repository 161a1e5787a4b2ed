package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/user"
	"strconv"
	"syscall"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/readers"
	"github.com/solevip/solevip/cmd/solevip/internal/reload"
	"github.com/solevip/solevip/internal/network/limit"
)

// serve answers at the two sockets of the run directory until the cleanup closes them. Their file
// modes decide who may connect. Readers have a socket of their own, so they can't use up the
// connections that operators' commands need.
func serve(cleanup *app.Cleanup, log *slog.Logger, runDir string, r *reload.Reloader) error {
	h := api.Handler(r)
	if err := serveSocket(cleanup, log, api.Socket(runDir), r.Wrap(h), time.Second); err != nil {
		return fmt.Errorf("control socket: %w", err)
	}
	group, err := user.LookupGroup(readers.Group)
	if err != nil {
		log.Debug("no status socket", "reason", err)
		return nil
	}
	path := api.StatusSocket(runDir)
	if err = serveSocket(cleanup, log, path, api.ReadOnly(h), 0); err == nil {
		err = openToGroup(path, group)
	}
	if err != nil {
		log.Warn("group solevip cannot read the status; if the daemon lacks CAP_CHOWN, add its user to that group", "error", err)
	}
	return nil
}

func openToGroup(path string, group *user.Group) error {
	id, err := strconv.Atoi(group.Gid)
	if err != nil {
		return err
	}
	if err := os.Chown(path, -1, id); err != nil {
		return err
	}
	return os.Chmod(path, 0o660)
}

// serveSocket answers at a socket to which only the daemon's user may connect. The run directory
// is locked, so a socket that is already there is a leftover. When the daemon stops, requests get
// the grace time to finish. During a reload that time comes out of the lease.
func serveSocket(cleanup *app.Cleanup, log *slog.Logger, path string, h http.Handler, grace time.Duration) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	l, err := (&net.ListenConfig{Control: ownerOnly}).Listen(context.Background(), "unix", path)
	if err != nil {
		return err
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return errors.Join(err, l.Close())
	}
	s := &http.Server{
		Handler: h, ReadHeaderTimeout: 5 * time.Second, MaxHeaderBytes: 16 << 10,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	}
	limit.Server(s, limit.Clients(), log)
	done := make(chan error, 1)
	go func() { done <- s.Serve(l) }()
	cleanup.OnStop(path, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), grace)
		defer cancel()
		err := s.Shutdown(ctx) // the daemon has ended, so requests find that out and end too
		if err != nil {
			err = s.Close()
		}
		if served := <-done; !errors.Is(served, http.ErrServerClosed) {
			err = errors.Join(err, served)
		}
		return err
	})
	return nil
}

// ownerOnly sets a socket's mode before it is bound. With a loose umask anybody could otherwise
// connect between bind and chmod.
func ownerOnly(_, _ string, c syscall.RawConn) error {
	var failed error
	err := c.Control(func(fd uintptr) { failed = syscall.Fchmod(int(fd), 0o600) })
	return errors.Join(err, failed)
}
