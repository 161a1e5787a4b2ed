// Package mysqlbase has what the adapters of MariaDB and MySQL share: connections, the server's
// process and unit, solevip's own schema, scheduled events, and the replacement of the data. It
// knows nothing of GTIDs or of how commits wait: the two servers differ there.
package mysqlbase

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/proc"
)

// Options say where the server is. What is empty is found.
type Options struct {
	Socket string // unix socket
	Data   string // directory of the data
	Port   uint16 // on which the partner's replica connects
	Unit   string // of systemd
	// Control is a program that starts and stops the server where there is no systemd. It is called
	// as "start OPTION..." and starts the server in the background, with these options added to its
	// command line, or as "stop".
	Control string
	// User is root, and needs no password on a unix socket.
	User     string
	Password string
	// RoleFile is the environment file that MariaDB's unit reads before it starts the server.
	RoleFile string
	// Settings is the file that the setup writes, in a directory that the server reads. With a
	// Control there may be none.
	Settings string
	// HasBackup says that rebuilds use a rebuild_command, so they need no base backup of this server.
	HasBackup bool
	// Account says who the members are, and how they share the replication password. It may be nil.
	Account *account.Options
	Log     *slog.Logger
}

// Kind is what differs between the two servers here.
type Kind struct {
	Name      string
	TimeLimit string   // the session variable that limits the time of a statement
	Sections  []string // the arguments with which my_print_defaults prints the server's options
	// Member is the user that exists for the members' addresses alone, with its Privileges.
	Member, Privileges string
	TakesHashes        bool // an account can be made from the hash of mysql_native_password
}

// Host is the process of a server on this machine, and the connections to it.
type Host struct {
	kind    Kind
	o       *Options
	kept    *kept
	lanes   lanes
	room    room
	remotes remotes
	meter   meter
	stalls  stalls
	tables  runner.Cache[tableCount]
	login   loginCheck

	onTrial   atomic.Bool // see [local.Exchange.OnTrial]
	unmarked  atomic.Bool // a gap is not recorded yet
	accounts  *account.Store
	accepting sync.Mutex // one change of the accounts at a time

	mu             sync.Mutex
	process        local.Process            // the server, as it answered last
	activated      bool                     // systemd made the socket that answered last
	known          local.Process            // the last one that was met or killed
	own            map[string]local.Process // our sessions, by number, and in which life of the server
	fullAt, slowAt time.Time                // when a look last found the connections used up, and logins slow
}

// New finds the server, and completes the options. The server needn't run.
func New(kind Kind, o *Options) (*Host, error) {
	o.User = cmp.Or(o.User, "root")
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Control != "" {
		if err := proc.Check(o.Control); err != nil {
			return nil, fmt.Errorf("control of %s: %w", kind.Name, err)
		}
	}
	said := defaults(kind.Sections)
	o.Socket = cmp.Or(o.Socket, said["socket"], "/run/mysqld/mysqld.sock")
	o.Data = cmp.Or(o.Data, said["datadir"], "/var/lib/mysql")
	if port, err := strconv.ParseUint(said["port"], 10, 16); err == nil && o.Port == 0 {
		o.Port = uint16(port)
	}
	o.Port = cmp.Or(o.Port, 3306)
	if !filepath.IsAbs(o.Socket) || !filepath.IsAbs(o.Data) {
		return nil, fmt.Errorf("socket and data directory of %s: use absolute paths", kind.Name)
	}
	h := &Host{kind: kind, o: o, accounts: account.Open(o.Account, o.Data), own: map[string]local.Process{}}
	h.kept, h.lanes, h.remotes.parked = newKept(h.logIn), newLanes(), map[string]*link{}
	return h, nil
}

// Disconnect closes the connections. The server runs on.
func (h *Host) Disconnect() {
	h.stalls.lane.Close()
	h.putBack(context.Background())
	h.leavePlaces()
	h.kept.close()
	h.remotes.closeIdle(0)
}

// defaults are the options that the server's files give it.
func defaults(sections []string) map[string]string {
	out := map[string]string{}
	for _, path := range []string{"/usr/bin/my_print_defaults", "/usr/local/bin/my_print_defaults"} {
		if _, err := os.Stat(path); err != nil {
			continue
		}
		r, err := proc.Run(context.Background(), proc.Command{Path: path, Args: sections, Env: proc.Env(), Timeout: 5 * time.Second})
		if err != nil || r.Code != 0 {
			continue
		}
		for line := range strings.Lines(string(r.Output)) {
			name, value, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "--"), "=")
			out[strings.ReplaceAll(name, "-", "_")] = value
		}
		break
	}
	return out
}
