package mysqlbase

import (
	"context"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database"
)

// ServerID is the number that a server shall have: 1 is what it has when nobody gave it one.
func ServerID(wanted uint32, now string) uint32 {
	if id, err := strconv.ParseUint(now, 10, 32); wanted == 0 && err == nil && id > 1 {
		return uint32(id)
	}
	if wanted != 0 {
		return wanted
	}
	machine, err := os.ReadFile("/etc/machine-id")
	if err != nil {
		host, _ := os.Hostname()
		machine = []byte(host)
	}
	h := fnv.New32a()
	h.Write(machine)
	return max(h.Sum32(), 2)
}

// Loopback reports whether a bind_address keeps other machines out.
func Loopback(address string) bool {
	return address == "localhost" || address == "::1" || strings.HasPrefix(address, "127.")
}

// Write is the step that writes a file, unless it is so already.
func Write(path, text string) []database.Step {
	if now, err := os.ReadFile(path); err == nil && string(now) == text {
		return nil
	}
	return []database.Step{{
		Text: "write " + path,
		Do: func(context.Context) error {
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				return err
			}
			return os.WriteFile(path, []byte(text), 0o644)
		},
	}}
}

// DropInFile is the file by which solevip changes the server's unit.
func (h *Host) DropInFile() string {
	return "/etc/systemd/system/" + strings.TrimSuffix(h.o.Unit, ".service") + ".service.d/solevip.conf"
}

// WriteDropIn is the step that writes that file, unless it is so already. Words are the user's texts
// in it, which systemd and the shell must take literally.
func (h *Host) WriteDropIn(text string, words ...string) ([]database.Step, error) {
	for _, word := range words {
		if word == "" || strings.ContainsAny(word, "'\"\\%$`;&|<>()*?[#~ \t\n") {
			return nil, fmt.Errorf("%q can't be written into a unit: use a name without spaces and special characters", word)
		}
	}
	unit := Write(h.DropInFile(), text)
	for i, step := range unit {
		unit[i].Do = func(ctx context.Context) error {
			if err := step.Do(ctx); err != nil {
				return err
			}
			return Run(ctx, "systemctl", "daemon-reload")
		}
	}
	return unit, nil
}

// Restart leaves the server as open as it was.
func (h *Host) Restart(ctx context.Context, server database.Server, open bool) error {
	if err := h.Stop(ctx); err != nil {
		return err
	}
	if err := server.Start(ctx, database.Writer); err != nil || !open {
		return err
	}
	return server.Open(ctx, false)
}
