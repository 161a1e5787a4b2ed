package lab

import (
	"context"
	"errors"
	"fmt"
	"net/http"
)

// startWebhooks serves a power switch for each member, if the options ask for that.
func (l *Lab) startWebhooks() error {
	l.webhooks = map[string]*http.Server{}
	for _, n := range l.Machines() {
		if !l.Webhook || !n.Member {
			continue
		}
		listener, err := l.platform().listenAsBMC(n)
		if err != nil {
			return fmt.Errorf("power switch of %s: %w", n.Name, err)
		}
		server := &http.Server{Addr: listener.Addr().String(), Handler: l.powerHandler(n.Name)}
		l.webhooks[n.Name] = server
		l.children.Go(func() { server.Serve(listener) })
	}
	return nil
}

// stopWebhooks waits for requests in progress, because one of them may start a daemon.
func (l *Lab) stopWebhooks() (err error) {
	for _, server := range l.webhooks {
		err = errors.Join(err, server.Shutdown(context.Background()))
	}
	return err
}

func (l *Lab) powerHandler(node string) http.Handler {
	mux := http.NewServeMux()
	handle := func(pattern string, action func() error) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) {
			switch err := action(); {
			case err != nil:
				http.Error(w, err.Error(), http.StatusInternalServerError)
			case l.Powered(node):
				fmt.Fprint(w, "on")
			default:
				fmt.Fprint(w, "off")
			}
		})
	}
	handle("GET /power", func() error { return nil })
	handle("POST /power/on", func() error { return l.PowerOn(node) })
	handle("POST /power/off", func() error { return l.powerOff(node, "power off "+node+", by its webhook") })
	return mux
}
