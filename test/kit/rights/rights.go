// Package rights finds out what this process may do, by trying it once in a harmless way. The user
// ID does not tell: root in a container lacks most rights.
package rights

import (
	"fmt"
	"sync"
)

// Each of these returns nil if the process has the right, and otherwise names what is missing.
var (
	NetNamespaces = probe("create network namespaces", tryNetNamespace)
	Mounts        = probe("mount file systems", tryMount)
	OtherUsers    = probe("act as another user", tryOtherUser)
)

func probe(right string, try func() error) func() error {
	return sync.OnceValue(func() error {
		if err := try(); err != nil {
			return fmt.Errorf("needs the right to %s: %w", right, err)
		}
		return nil
	})
}
