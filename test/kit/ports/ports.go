// Package ports gives tests ports for servers that they start, stop and start again. It listens on
// none of them.
//
// A port that the kernel chose is free for a moment only: the next outgoing connection of any
// process may get it. These lie below the range that the kernel chooses from.
package ports

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

const first, count = 12000, 18000

// reservations tell other tests which ports are taken, until this process ends.
var reservations sync.Map

// Reserve returns a TCP port that is free, and that no other test gets while this process runs.
func Reserve() (uint16, error) {
	for range 1000 {
		port := uint16(first + rand.N(count))
		reservation, err := net.Listen("unix", fmt.Sprintf("@solevip-test-port-%d", port))
		if err != nil {
			continue
		}
		reservations.Store(port, reservation)
		if free(port) {
			return port, nil
		}
	}
	return 0, errors.New("no free port")
}

func free(port uint16) bool {
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	return err == nil && l.Close() == nil
}
