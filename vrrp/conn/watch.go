package conn

import (
	"context"
	"log/slog"
	"net/netip"
	"time"

	"github.com/mdlayher/netlink"

	"github.com/solevip/solevip/internal/network/linkwatch"
)

// Watch calls changed whenever an interface or an address of this machine may have changed, one
// call after the other, until ctx ends. Addresses for which virtual says yes come and go all the
// time, and are passed over.
func Watch(ctx context.Context, log *slog.Logger, virtual func(netip.Addr) bool, changed func()) {
	poked := make(chan struct{}, 1)
	poke := func() {
		select {
		case poked <- struct{}{}:
		default:
		}
	}
	watcher, err := linkwatch.Open(linkwatch.LinksAndAddresses)
	if err != nil {
		log.Warn("can't subscribe to interface changes; polling instead", "error", err)
	}
	poke() // what happened before went unseen
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err == nil {
			defer watcher.Close()
			watcher.Follow(ctx, func(event netlink.Message) bool {
				return !linkwatch.IsAboutAddress(event) || !virtual(linkwatch.ParseAddress(event.Data).IP)
			}, poke)
		}
	}()
	defer func() { <-ended }()
	for pause := refreshPause; ; changed() {
		select {
		case <-poked:
			pause = refreshPause
		case <-time.After(pause):
			if err == nil {
				pause = min(4*pause, longestRefreshPause)
			}
		case <-ctx.Done():
			return
		}
	}
}

// The interfaces are checked even without an event from the kernel. That happens soon after a
// change, and then less and less often, because a check lists all their addresses.
const refreshPause, longestRefreshPause = 2 * time.Second, 30 * time.Second
