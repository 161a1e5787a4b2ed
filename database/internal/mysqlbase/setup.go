package mysqlbase

import (
	"context"
	"fmt"
	"hash/fnv"
	"os"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/setup"
)

// ServerID is the number that a server shall have: 1 is what it has when nobody gave it one.
// The node's name goes into a new one, because clones of a machine share its id.
func ServerID(p database.Plan, now string) uint32 {
	if id, err := strconv.ParseUint(now, 10, 32); p.ID == 0 && err == nil && id > 1 {
		return uint32(id)
	}
	if p.ID != 0 {
		return p.ID
	}
	machine, err := os.ReadFile("/etc/machine-id")
	if err != nil {
		host, _ := os.Hostname()
		machine = []byte(host)
	}
	h := fnv.New32a()
	h.Write(append(machine, p.Node...))
	return max(h.Sum32(), 2)
}

// Loopback reports whether a bind_address keeps other machines out.
func Loopback(address string) bool {
	return address == "localhost" || address == "::1" || strings.HasPrefix(address, "127.")
}

// Write is the step that writes a file, unless it is so already.
func Write(path, text string) []database.Step { return setup.Write(path, text) }

// DropInFile is the file by which solevip changes the server's unit.
func (h *Host) DropInFile() string {
	return "/etc/systemd/system/" + strings.TrimSuffix(h.o.Unit, ".service") + ".service.d/solevip.conf"
}

// WriteDropIn is the step that writes that file, unless it is so already. Words are the user's texts
// in it, which systemd and the shell must take literally.
func (h *Host) WriteDropIn(ctx context.Context, text string, words ...string) ([]database.Step, error) {
	for _, word := range words {
		if word == "" || strings.ContainsAny(word, "'\"\\%$`;&|<>()*?[#~ \t\n") {
			return nil, fmt.Errorf("%q can't be written into a unit: use a name without spaces and special characters", word)
		}
	}
	return setup.DropIn(ctx, h.Unit(), text), nil
}

// Restart is the restart of a server for some settings. Reopen gives it back to its clients, and is
// nil for a server that stays closed.
func (h *Host) Restart(server database.Server, p database.Plan, names []string, reopen func(context.Context) error) setup.Restart {
	role := database.Writer
	if p.Managed && !p.Data {
		role = database.Replica
	}
	r := setup.Restart{
		For: names, Stop: h.Stop, Look: server.Look, Runs: func() bool { return h.Find().Runs() },
		Start: func(ctx context.Context) error {
			if err := server.Start(ctx, role); err != nil || reopen == nil {
				return err
			}
			return reopen(ctx)
		},
	}
	if h.o.Control == "" && !p.Managed { // the daemon starts a managed server that stays down
		r.Unit = h.Unit()
	}
	return r
}
