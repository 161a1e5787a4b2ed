package sockdiag

import (
	"maps"
	"sync"
	"time"

	"github.com/mdlayher/netlink"
)

// searchEvery limits how long a Tracker can miss a further peer that has the same port.
const searchEvery = 10 * time.Second

// Tracker answers repeated calls of [Conn.Between]. A search makes the kernel visit every TCP
// socket, so it looks up the last search's sockets by their identity while they stay established.
// The zero value is ready, and safe for concurrent use.
type Tracker struct {
	mu       sync.Mutex
	searches map[[2]uint16]search // by local and remote port
}

type search struct {
	at    time.Time
	found []Socket
}

// Between is [Conn.Between].
func (t *Tracker) Between(c *Conn, now time.Time, local, remote uint16) ([]Socket, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.searches, func(_ [2]uint16, s search) bool { return now.Sub(s.at) >= searchEvery })
	ports := [2]uint16{local, remote}
	if all := c.lookUp(t.searches[ports].found); len(all) > 0 {
		return all, nil
	}
	all, err := c.Between(local, remote)
	if t.searches == nil {
		t.searches = map[[2]uint16]search{}
	}
	if delete(t.searches, ports); err == nil {
		t.searches[ports] = search{now, all}
	}
	return all, err
}

// lookUp returns the present state of sockets, or nil unless all of them are established. An
// identity includes the kernel's cookie, so a new connection with the same addresses doesn't match.
func (c *Conn) lookUp(known []Socket) (all []Socket) {
	const established = 1
	for _, was := range known {
		answers, err := c.conn.Execute(c.request(diagByFamily, netlink.Request, was.family, was.protocol, was.id))
		if err != nil || len(answers) != 1 {
			return nil
		}
		s, whole := decode(was.protocol, answers[0].Data)
		if !whole || answers[0].Data[1] != established {
			return nil
		}
		all = append(all, s)
	}
	return all
}
