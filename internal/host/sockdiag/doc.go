// Package sockdiag lists and destroys the sockets of a network namespace (SOCK_DESTROY, Linux 4.9).
// It doesn't decide which of them must end.
package sockdiag
