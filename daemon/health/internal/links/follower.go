package links

import (
	"log/slog"
	"net/netip"
	"sync"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/network/linkwatch"
)

// Follower answers as [Kernel] does, from one subscription to the kernel's events. It asks the
// kernel only the first time, and again after events were lost or while it can't subscribe.
//
// Each call first reads the events that have come. So an answer is never older than its question,
// however long the process was held up. The zero value is ready; its socket ends with the process.
type Follower struct {
	mu     sync.Mutex
	events *linkwatch.Watcher // nil: there is no subscription, and nothing below is valid
	topics linkwatch.Topics   // of events
	warned bool               // that there is none

	links     map[string]Link            // those that were asked for, also if they don't exist
	addresses map[linkwatch.Address]bool // likewise
	ports     map[int]bool               // whether a bridge has any
}

// Link is the link that has a name now.
func (f *Follower) Link(name string) (Link, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.catchUp(linkwatch.Links)
	return recall(f.links, name, func() (Link, error) { return Kernel{}.Link(name) })
}

// HasAddress reports whether a link has an address.
func (f *Follower) HasAddress(l Link, a netip.Addr) (bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.catchUp(linkwatch.LinksAndAddresses)
	key := linkwatch.Address{Index: l.Index, IP: a}
	return recall(f.addresses, key, func() (bool, error) { return Kernel{}.HasAddress(l, a) })
}

// HasPorts reports whether a bridge has a port.
func (f *Follower) HasPorts(bridge Link) (bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.catchUp(linkwatch.Links)
	return recall(f.ports, bridge.Index, func() (bool, error) { return Kernel{}.HasPorts(bridge) })
}

// recall asks for what isn't known. The subscription is older than the question, so every later
// change comes as an event.
func recall[K comparable, V any](known map[K]V, key K, ask func() (V, error)) (V, error) {
	if v, is := known[key]; is {
		return v, nil
	}
	v, err := ask()
	if err == nil {
		known[key] = v
	}
	return v, err
}

// catchUp applies the events that have come. If some may be missing, it forgets everything and
// subscribes anew: the events that are left in the old socket are older than the lost ones.
func (f *Follower) catchUp(topics linkwatch.Topics) {
	if f.events != nil {
		if f.topics >= topics && f.events.Drain(f.apply) {
			return
		}
		f.events.Close()
	}
	f.links, f.addresses, f.ports = map[string]Link{}, map[linkwatch.Address]bool{}, map[int]bool{}
	f.topics = max(f.topics, topics)
	var err error
	if f.events, err = subscribe(f.topics); err != nil && !f.warned {
		slog.Warn("subscription to link events failed; link checks poll the kernel until it succeeds", "error", err)
	}
	f.warned = err != nil
}

var subscribe = linkwatch.Open // tests make it fail

func (f *Follower) apply(m netlink.Message) {
	if !linkwatch.IsAboutAddress(m) {
		deleted := m.Header.Type == unix.RTM_DELLINK
		if l, is := readLink(m.Data); is && (deleted || m.Header.Type == unix.RTM_NEWLINK) {
			f.applyLink(l, deleted)
		}
		return
	}
	a := linkwatch.ParseAddress(m.Data)
	switch _, wanted := f.addresses[a]; {
	case wanted && m.Header.Type == unix.RTM_NEWADDR:
		f.addresses[a] = true
	case wanted:
		delete(f.addresses, a) // the link may still have it with another prefix length
	}
}

func (f *Follower) applyLink(l Link, deleted bool) {
	clear(f.ports) // an event doesn't say which bridge a link has left
	for name, was := range f.links {
		switch {
		case l.HasName(name) && !deleted:
			f.links[name] = l
		case was.Index == l.Index: // it is deleted, or has another name now
			f.links[name] = Link{}
		}
	}
	for a := range f.addresses {
		if deleted && a.Index == l.Index {
			delete(f.addresses, a)
		}
	}
}
