//go:build !unix

package drainer

import "errors"

// LocalLock fails, as no daemon runs on this system.
func LocalLock(string) func() (bool, error) {
	return func() (bool, error) { return false, errors.ErrUnsupported }
}
