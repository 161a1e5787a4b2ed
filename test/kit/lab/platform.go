package lab

import (
	"errors"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
)

// platform is what the machines and their network are made of: [namespaces] or [simulated].
type platform interface {
	create() error
	destroy() error
	// start starts a machine's daemon, and reaps it when it ends.
	start(node string, cmd *exec.Cmd) error
	processes(node string) ([]int, error)
	// powerOff ends a machine's processes, and clears the state of its kernel.
	powerOff(node string) error
	// setCuts replaces the faults of the network.
	setCuts([]Cut) error
	// listenAsBMC opens the port of a member's power switch.
	listenAsBMC(Node) (net.Listener, error)
}

func (l *Lab) platform() platform {
	if l.Simulated() {
		return simulated{l}
	}
	return namespaces{l}
}

// namespaces gives each machine a network namespace.
type namespaces struct{ *Lab }

func (l namespaces) create() error { return l.wire() }

func (l namespaces) destroy() error {
	parts, err := namespacesOf(l.Name)
	if err != nil {
		return fmt.Errorf("lab %s: %w", l.Name, err)
	}
	// BMCs first: a power switch that is being thrown starts daemons.
	slices.SortFunc(parts, func(a, b string) int {
		return boolFirst(strings.HasSuffix(a, bmcSuffix), strings.HasSuffix(b, bmcSuffix))
	})
	var errs []error
	for _, part := range parts {
		errs = append(errs, killAll(namespace(l.Name, part)))
	}
	for _, part := range parts {
		errs = append(errs, removeNamespace(namespace(l.Name, part)))
	}
	return errors.Join(append(errs, l.removeIPC())...)
}

func boolFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// removeNamespace takes the cables out first: the kernel cleans up a namespace in its own time,
// and an interface that still exists then would answer.
func removeNamespace(ns string) error {
	err := inside(ns, func() error { linkDown(nodeLink); return nil })
	return errors.Join(err, deleteNamed(ns))
}

func (l namespaces) start(node string, cmd *exec.Cmd) error {
	if err := inside(l.Namespace(node), func() error { return startFirst(cmd) }); err != nil {
		return err
	}
	l.children.Go(func() { cmd.Wait() })
	return nil
}

func (l namespaces) processes(node string) ([]int, error) { return processes(l.Namespace(node)) }

func (l namespaces) powerOff(node string) error {
	err := inside(l.Namespace("sw"), func() error { return linkDown(node) })
	if err == nil {
		err = killAll(l.Namespace(node))
	}
	if err == nil {
		err = l.detachDisk(node)
	}
	if err == nil {
		err = inside(l.Namespace(node), wipe)
	}
	return err
}

func (l namespaces) setCuts(cuts []Cut) error {
	if err := inside(l.Namespace("sw"), func() error { return filterSwitch(cuts) }); err != nil {
		return fmt.Errorf("%w (the kernel needs nf_tables for bridges: module nf_tables_bridge)", err)
	}
	return nil
}

func (l namespaces) listenAsBMC(n Node) (net.Listener, error) {
	return l.Listen(BMCPort(n.Name), n.BMC.String()+":80")
}
