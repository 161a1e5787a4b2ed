// Command solevip-simnet is the daemon of solevip run on a simulated network interface. The demo
// starts it where namespaces are not available. It is not part of a release.
package main

import (
	"flag"
	"log"
	"net/netip"
	"os"

	"github.com/solevip/solevip/cmd/solevip/internal/server"
	"github.com/solevip/solevip/cmd/solevip/internal/signals"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/test/kit/simnet"
)

func main() {
	nic := &simnet.Interface{Clock: daemon.Clock}
	o := server.Options{Interface: nic}
	flag.StringVar(&o.Config, "c", "", "configuration file")
	flag.StringVar(&o.Node, "node", "", "this node's name in the file")
	flag.StringVar(&o.StateDir, "state-dir", "", "directory for the ledger")
	flag.StringVar(&o.RunDir, "run-dir", "", "directory for the control socket")
	flag.StringVar(&nic.Network.Dir, "network", "", "directory of the simulated network")
	flag.TextVar(&nic.Addr, "address", netip.Addr{}, "this node's address")
	flag.Parse()
	ctx, stop := signals.Context()
	defer stop()
	if err := server.Run(ctx, o, os.Stderr); err != nil {
		log.Fatal(err)
	}
}
