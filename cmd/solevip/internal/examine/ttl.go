package examine

import (
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/autottl"
	"github.com/solevip/solevip/config"
)

// WithTTL returns the configuration with the ttl that a daemon on this machine would start with. Without
// a node or its state, this machine may be none of the nodes. They are then taken to be physical, and
// longer reports whether a virtual one would lengthen the ttl.
func WithTTL(c config.Config, node, stateDir string) (_ config.Config, longer bool) {
	note, found := autottl.ReadNote(stateDir)
	if found || note.Older || node != "" {
		return config.WithDefaultTTL(c, note.TTL(c, app.Platform())), false
	}
	ttl := note.TTL(c, arbiter.Physical)
	return config.WithDefaultTTL(c, ttl), ttl < note.TTL(c, arbiter.Virtual)
}
