package mysqlbase

import (
	"context"
	"fmt"
	"hash/fnv"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/internal/problem"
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

// WriteDropIn is the step that writes the unit's drop-in, if that differs. systemd and the shell
// must take the plan's names in it literally. Where a Control starts the server, there is no unit.
func (h *Host) WriteDropIn(ctx context.Context, p database.Plan, text string) ([]database.Step, error) {
	if h.o.Control != "" {
		return nil, nil
	}
	for _, word := range []string{p.Program, p.Group, p.RunDir, p.File, p.Node} {
		if word == "" || strings.ContainsAny(word, "'\"\\%$`;&|<>()*?[#~ \t\n") {
			return nil, fmt.Errorf("%q can't be written into a unit: use a name without spaces and special characters", word)
		}
	}
	return setup.DropIn(ctx, h.Unit(), text), nil
}

// Restart is the restart of a server for some settings. Reopen gives it back to its clients, and is
// nil for a server that stays read-only.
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

const ownSchemas = "('mysql', 'sys', 'information_schema', 'performance_schema', 'solevip')"

// Contents does the work of [database.Inspector.Contents].
func (h *Host) Contents(ctx context.Context) ([]database.Content, error) {
	rows, err := h.rows(ctx, `SELECT name, CAST(SUM(bytes) AS UNSIGNED) AS bytes FROM (
		SELECT schema_name AS name, 0 AS bytes FROM information_schema.schemata
		UNION ALL SELECT table_schema, COALESCE(data_length + index_length, 0) FROM information_schema.tables WHERE table_schema NOT IN `+ownSchemas+`
		) AS sizes WHERE name NOT IN `+ownSchemas+` AND name NOT LIKE '#mysql50#%' GROUP BY name ORDER BY name`)
	var out []database.Content
	for _, r := range rows {
		bytes, _ := strconv.ParseUint(r["bytes"], 10, 64)
		out = append(out, database.Content{Name: r["name"], Bytes: bytes})
	}
	return out, err
}

// MemoryTables names the tables whose rows no restart keeps, on the server that has the data.
func (h *Host) MemoryTables(ctx context.Context, p database.Plan) ([]database.Problem, error) {
	if !p.Data {
		return nil, nil
	}
	rows, err := h.rows(ctx, `SELECT CONCAT(table_schema, '.', table_name) AS name FROM information_schema.tables
		WHERE engine = 'MEMORY' AND table_schema NOT IN `+ownSchemas+` ORDER BY 1 LIMIT 6`)
	if len(rows) == 0 {
		return nil, err
	}
	var names []string
	for _, r := range rows {
		names = append(names, r["name"])
	}
	return []database.Problem{{
		Code:   problem.UnsafeTables,
		Text:   "MEMORY tables lose their rows at each restart, and are empty after a rebuild: " + Few(names),
		Remedy: "to keep the rows: ALTER TABLE " + names[0] + " ENGINE = InnoDB",
	}}, nil
}

func (h *Host) rows(ctx context.Context, query string) ([]map[string]string, error) {
	c, err := h.Session(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Rows(ctx, query)
}

// AwaitAsync gives a source some seconds to switch off the variable by which its commits wait.
// Until then they would stall when this replica stops acknowledging. Its daemon does that when it
// learns of the detach. An unreachable source is no error, but one that keeps waiting is.
func (h *Host) AwaitAsync(ctx context.Context, c *Session, source netip.AddrPort, variable string) error {
	ctx, cancel := Soon(ctx, 10*time.Second)
	defer cancel()
	there, err := h.Remote(ctx, c, database.Peer{Node: source.Addr().String(), Address: source})
	if err != nil {
		return nil
	}
	defer there.Close()
	waits := false
	_ = Until(ctx, func() (bool, error) {
		row, err := there.Row(ctx, "SELECT @@global."+variable+" + 0 AS waits")
		if err == nil {
			waits = row["waits"] != "0"
		}
		return err != nil || !waits, err
	})
	if waits {
		return database.ErrStillWaits
	}
	return nil
}

// DoUninterrupted runs statements that restart a receiver. Ctrl-C must not leave it stopped.
func (c *Session) DoUninterrupted(ctx context.Context, statements ...string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	return c.Do(ctx, statements...)
}
