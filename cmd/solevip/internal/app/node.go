package app

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/config"
)

// NodeIn is [NodeName] among the nodes of a configuration's text.
func NodeIn(flag string, text []byte) (string, error) {
	if name := givenName(flag); name != "" {
		return name, nil // saves parsing the text
	}
	return NodeName(flag, config.NodeNames(text))
}

// NodeName is the node that this machine is: the one that the flag or SOLEVIP_NODE names, else the
// one of the nodes that fits the host name.
func NodeName(flag string, nodes []string) (string, error) {
	if name := givenName(flag); name != "" {
		return name, nil
	}
	host, err := os.Hostname()
	if err != nil {
		return "", hint.With(fmt.Errorf("host name: %w", err), "give the node's name with --node")
	}
	return nodeOfHost(host, nodes)
}

func givenName(flag string) string { return cmp.Or(flag, os.Getenv("SOLEVIP_NODE")) }

func nodeOfHost(host string, nodes []string) (string, error) {
	switch fit := NodesOfHost(host, nodes); {
	case len(nodes) == 0:
		return withoutDomain(host), nil
	case len(fit) == 0:
		return host, nil // config reports that it isn't listed
	case len(fit) == 1:
		return fit[0], nil
	default:
		return "", hint.With(fmt.Errorf("the host name %s fits several nodes: %s", host, strings.Join(fit, ", ")),
			"give the machine its full host name, or name this node with --node or SOLEVIP_NODE")
	}
}

// NodesOfHost returns the nodes that fit a host name best. Names with different domains never fit.
func NodesOfHost(host string, nodes []string) []string {
	host = strings.TrimSuffix(host, ".")
	short := withoutDomain(host)
	// The first rule that finds a node wins. Installed nodes rely on the first one.
	for _, fits := range []func(node string) bool{
		func(node string) bool { return node == short },
		func(node string) bool { return strings.EqualFold(node, host) },
		func(node string) bool { return strings.EqualFold(node, short) },
		func(node string) bool { return strings.EqualFold(withoutDomain(node), host) },
	} {
		if fit := slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return !fits(node) }); len(fit) > 0 {
			return fit
		}
	}
	return nil
}

func withoutDomain(host string) string {
	short, _, _ := strings.Cut(host, ".")
	return short
}
