package startup

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/host/sleep"
)

const listenAgain = 2 * time.Second

// Listen opens a TCP port that the daemon can run without, and tries again until that works.
// Meanwhile the status shows a problem that begins with effect. The result serves the port in the
// background. The caller registers a stop that ends serve afterwards.
func Listen(e *Env, o *daemon.Options, code api.Code, effect, address string) (start func(serve func(net.Listener) error)) {
	var closed atomic.Pointer[[]api.Problem]
	closed.Store(new([]api.Problem))
	AddProblems(o, func() []api.Problem { return *closed.Load() })
	listen := func() net.Listener {
		l, err := net.Listen("tcp", address)
		var all []api.Problem
		if err != nil {
			all = []api.Problem{{Code: code, What: fmt.Sprintf("%s: %v", effect, err), Remedy: "free the port, or correct the configuration and reload"}}
		}
		if was := closed.Swap(&all); err != nil && len(*was) == 0 {
			e.Log.Error(all[0].String())
		}
		return l
	}
	l := listen()
	return func(serve func(net.Listener) error) {
		e.Go("port "+address, func(ctx context.Context) {
			for ; l == nil; l = listen() {
				if !sleep.For(ctx, listenAgain) {
					return
				}
			}
			if err := serve(l); err != nil {
				e.Log.Error(effect, "error", err)
			}
		})
	}
}
