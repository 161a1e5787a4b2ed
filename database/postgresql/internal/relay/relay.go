// Package relay lets pg_rewind read from a server over a connection that solevip has made.
//
// pg_rewind would log in anew for each run, and only as an ordinary client: a connection of
// replication refuses its prepared statements. A refused login after the rehearsal would leave the
// data marked as ruined. So the relay stands in for the server on a private socket, and sends each
// statement on as a simple query. It knows only as much of the protocol as that program uses.
package relay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"

	"github.com/solevip/solevip/database/postgresql/internal/kept"
)

// Relay serves one client at a time.
type Relay struct {
	dir     string
	end     context.CancelFunc
	serving sync.WaitGroup
	login   kept.Login
	server  *kept.Conn
}

// Open logs in, and listens on a socket that only one user of this machine can reach.
func Open(ctx context.Context, user int, login kept.Login) (*Relay, error) {
	server, err := login(ctx)
	if err != nil {
		return nil, err
	}
	r := &Relay{login: login, server: server}
	listener, err := r.listen(user)
	if err != nil {
		server.Drop()
		return nil, errors.Join(fmt.Errorf("socket for pg_rewind: %w", err), os.RemoveAll(r.dir))
	}
	ctx, r.end = context.WithCancel(context.WithoutCancel(ctx)) // half a rewind ruins the data
	context.AfterFunc(ctx, func() { listener.Close() })
	r.serving.Go(func() {
		defer listener.Close()
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			r.serve(ctx, client)
		}
	})
	return r, nil
}

func (r *Relay) listen(user int) (l net.Listener, err error) {
	if r.dir, err = os.MkdirTemp("", "solevip-rewind"); err != nil {
		return nil, err
	}
	path := filepath.Join(r.dir, ".s.PGSQL.5432")
	if l, err = net.Listen("unix", path); err != nil {
		return nil, err
	}
	if err = errors.Join(os.Chmod(path, 0o600), os.Chown(path, user, -1)); err == nil {
		err = os.Chmod(r.dir, 0o711)
	}
	if err != nil {
		l.Close()
	}
	return l, err
}

// Source is the connection string for the client.
func (r *Relay) Source() string {
	return "host='" + r.dir + "' port=5432 user=relay dbname=postgres"
}

// Close ends the client's connection, and that to the server.
func (r *Relay) Close() {
	r.end()
	r.serving.Wait()
	r.server.Drop()
	os.RemoveAll(r.dir)
}

// fresh removes what an earlier client has left on the connection, or makes a new one.
func (r *Relay) fresh(ctx context.Context) error {
	if _, err := r.server.Run(ctx, "ROLLBACK; SET default_transaction_read_only = off"); err == nil {
		if _, err = r.server.Run(ctx, "DISCARD TEMP"); err == nil {
			return nil
		}
	}
	r.server.Drop()
	server, err := r.login(ctx)
	if err == nil {
		r.server = server
	}
	return err
}
