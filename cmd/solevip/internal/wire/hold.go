package wire

import (
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/vip"
)

// heldPorts are the ports of the servers whose answers may be held back, by group.
func (w *Wiring) heldPorts() map[string]uint16 {
	ports := map[string]uint16{}
	for _, g := range w.Conf.Groups {
		if g.MayHold(w.Node) && g.Database != nil && g.Database.HoldAnswers {
			ports[g.Name] = g.Database.Port
		}
	}
	return ports
}

// guardOf is nil for a group whose answers are never held back.
func (w *Wiring) guardOf(g config.Group) database.Guard {
	if !g.Database.HoldAnswers {
		return nil
	}
	return answerGuard{w.vip, g.Name}
}

// answerGuard is the kernel's guard for one group.
type answerGuard struct {
	kernel *vip.Kernel
	group  string
}

func (a answerGuard) Hold() error    { return a.kernel.Hold(a.group) }
func (a answerGuard) Release() error { return a.kernel.Release(a.group) }
func (a answerGuard) Discard() error { return a.kernel.Discard(a.group) }
func (a answerGuard) Holds() bool    { return a.kernel.Holds(a.group) }
