package lab

import (
	"context"
	"errors"
	"fmt"
	"os/exec"

	"github.com/solevip/solevip/test/kit/bmc"
	"github.com/solevip/solevip/test/kit/rights"
)

// Available says why tests can't use labs here, or nil. Unlike the lab itself, they need nft.
func Available(program string) error {
	if err := (Options{Program: program}).available(); err != nil {
		return err
	}
	return installed("nft", "nftables")
}

func (o Options) available() error {
	if o.Simulated() {
		return nil
	}
	switch err := rights.NetNamespaces(); {
	case err != nil:
		return err
	case o.Program == Keepalived:
		return installed("keepalived", "keepalived")
	case o.Webhook:
		return nil
	}
	return bmc.Available()
}

func installed(program, debianPackage string) error {
	if _, err := exec.LookPath(program); err != nil {
		return fmt.Errorf("needs %s (Debian package %s): %w", program, debianPackage, err)
	}
	return nil
}

// TryKernel builds and removes a lab without daemons. It fails if a right is missing, or if the
// kernel lacks bridges, veth, nftables or packet sockets.
func TryKernel(ctx context.Context) (err error) {
	l, err := Create(ctx, Options{Name: "trial", Program: Custom, Webhook: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Destroy()) }()
	if err := l.Cut(NoVRRP()...); err != nil {
		return err
	}
	if err := inside(l.Namespace(clientPort), tryGuardChains); err != nil {
		return fmt.Errorf("nftables: %w", err)
	}
	o, err := l.Observe(ctx, 0)
	if err != nil {
		return err
	}
	return o.Stop()
}
