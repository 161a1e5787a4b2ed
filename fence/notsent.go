package fence

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/solevip/solevip/internal/problem"
)

// sendFaults are the errors with which a kernel refuses to send, and what they usually mean.
var sendFaults = []struct {
	errno syscall.Errno
	means string
}{
	{syscall.EPERM, "its firewall drops the packets"},
	{syscall.EACCES, "a route or a security policy forbids it"},
	{syscall.ENETUNREACH, "there is no route"},
	{syscall.ENETDOWN, "its link is down"},
	{syscall.EINVAL, "a route discards the packets"},
	{syscall.EADDRNOTAVAIL, "it has no source address or free port"},
	{syscall.EAFNOSUPPORT, "it lacks that version of IP"},
	{syscall.EMFILE, "it has too many open files"},
	{syscall.ENFILE, "it has too many open files"},
	{syscall.ENOBUFS, "it is out of memory"},
	{syscall.ENOMEM, "it is out of memory"},
}

// NotSent explains a network error whose cause is on the fencing node, so that nobody searches the device
// for it. It returns nil for any other error.
func NotSent(err error) error {
	for _, fault := range sendFaults {
		if errors.Is(err, fault.errno) {
			why := problem.Problem{Code: problem.FenceNotSent, What: "the fencing node can't send: " + fault.means}
			return fmt.Errorf("%w (%w)", why, err)
		}
	}
	return nil
}
