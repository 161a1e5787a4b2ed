package fence

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/solevip/solevip/internal/problem"
)

// SplitAddress takes a device's address apart: a host or an IP address, with a port or without one, which is
// defaultPort then.
func SplitAddress(address, defaultPort string) (host, port string, err error) {
	switch {
	case address == "":
		return "", "", problem.Mistake("no address", "give the device's host or host:port")
	case net.ParseIP(address) != nil:
		return address, defaultPort, nil
	case !strings.Contains(address, ":"):
		address += ":" + defaultPort
	}
	host, port, err = net.SplitHostPort(address)
	if err != nil || host == "" || strings.ContainsAny(host, "/@?# ") {
		return "", "", errors.New("address isn't host, host:port or [ipv6]:port")
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", "", fmt.Errorf("port %q isn't a number from 1 to 65535", port)
	}
	return host, port, nil
}
