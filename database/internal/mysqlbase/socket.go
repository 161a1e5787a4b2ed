package mysqlbase

import (
	"context"
	"fmt"
	"net"
	"os"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/local"
)

// socket is the server's unix socket, with the note beside it. The server's user can replace both.
type socket struct{ o *Options }

func (h *Host) socket() socket      { return socket{h.o} }
func (s socket) user() confine.User { return confine.To(s.o.Data) }

// dial never waits. Nothing may be sent before [socket.check] has accepted the listener.
func (s socket) dial(ctx context.Context) (net.Conn, error) { return s.user().Dial(ctx, s.o.Socket) }

// check refuses a listener that the server's user may not signal, unless it is the server. A
// process that has ended, or can't be seen from here, gets no signal anyway.
func (s socket) check(p local.Process) error {
	uid, _, err := s.user().IDs()
	switch {
	case err != nil:
		return err
	case s.user().Runs(p.ID) && (uid != 0 || confine.IsRoots(s.o.Socket)), p.WorksIn(s.o.Data), !p.Runs():
		return nil
	}
	text := fmt.Sprintf("%s leads to process %d, which is not the server of %s", s.o.Socket, p.ID, s.o.Data)
	return &database.LoginError{Message: text, NotFound: true}
}

// notePath is a link whose target is a [raise]. By it the next daemon puts back what a killed one
// has left. A link needs no room on a disk, and is never followed.
func (s socket) notePath() string { return s.o.Socket + ".solevip" }

func (s socket) readNote() (r raise, found bool) {
	note, _ := os.Readlink(s.notePath())
	_, err := fmt.Sscanf(note, "%d %d %q", &r.from, &r.to, &r.process)
	return r, err == nil && r.to-r.from <= mostRoom
}

// writeNote removes the note for a zero raise.
func (s socket) writeNote(r raise) error {
	return s.user().Do(func() error {
		if err := os.Remove(s.notePath()); r == (raise{}) {
			return err
		}
		return os.Symlink(fmt.Sprintf("%d %d %q", r.from, r.to, r.process), s.notePath())
	})
}
