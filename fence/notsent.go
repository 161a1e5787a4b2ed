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
	{syscall.EPERM, "the local firewall drops the packets"},
	{syscall.EACCES, "a route or a security policy forbids the connection"},
	{syscall.ENETUNREACH, "there is no route"},
	{syscall.ENETDOWN, "the link is down"},
	{syscall.EINVAL, "a route discards the packets"},
	{syscall.EADDRNOTAVAIL, "there is no source address or free port"},
	{syscall.EAFNOSUPPORT, "the kernel lacks that version of IP"},
	{syscall.EMFILE, "too many files are open"},
	{syscall.ENFILE, "too many files are open"},
	{syscall.ENOBUFS, "the kernel is out of memory"},
	{syscall.ENOMEM, "the kernel is out of memory"},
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
