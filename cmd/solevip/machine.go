package main

import (
	"errors"
	"fmt"
	"net"

	"github.com/solevip/solevip/arbiter/etcd"
	"github.com/solevip/solevip/cert"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/proc"
)

// machine is what the configuration of a node is compared with on its machine.
func machine(node string) config.Machine {
	return config.Machine{
		User: func(name string) error {
			if _, err := userOf(name); err != nil {
				return fmt.Errorf("%w; make it, or write another", err)
			}
			return nil
		},
		Program: func(path, user string) error {
			as, err := userOf(user)
			if err != nil {
				return err
			}
			return proc.CheckAs(path, as)
		},
		File: guarded(proc.Me()),
		Interface: func(name string) error {
			if _, err := net.InterfaceByName(name); err != nil {
				return fmt.Errorf("there is no interface %q on this machine; see ip link", name)
			}
			return nil
		},
		Certificate: func(section string, files config.TLS) error {
			switch section {
			case etcdTLS:
				if err := (etcd.TLS{CA: files.CA, Cert: files.Cert, Key: files.Key}).Check(); err != nil {
					return fmt.Errorf("%w; put the files there that etcd's authority made", err)
				}
				return nil
			case metricsTLS:
				return nil // the cluster works without
			}
			own, err := loadCertificate(section, files)
			switch {
			case errors.Is(err, cert.ErrKeyAsAuthority):
				return config.KeyError{Key: "ca", Err: err}
			case errors.Is(err, cert.ErrOver):
				return err
			case err != nil:
				return fmt.Errorf("%w; make the files with solevip cert issue %s", err, node)
			}
			if name := own.Node(); name != node {
				return fmt.Errorf("the certificate is for node %q; write {node} in the path for the node's name, or solevip cert issue %s", name, node)
			}
			return nil
		},
	}
}
