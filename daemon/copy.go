package daemon

import (
	"fmt"
	"log/slog"

	"github.com/solevip/solevip/arbiter"
)

// errMute is the answer to what would be proposed in the name of a boot that another daemon has, or may have: see [claim.Session.Mute].
var errMute = fmt.Errorf("another daemon may act as this boot: %w", arbiter.ErrNotProposed)

// disown gives up a boot that another daemon has, too: the next daemon here begins as a new one.
func (o *Options) disown(log *slog.Logger) {
	if o.Disown == nil {
		return
	}
	if err := o.Disown(); err != nil {
		log.Error("after a restart this daemon will again be treated as a copy: delete incarnation.json in the state directory", "error", err)
	}
}
