package mysql

import (
	"context"
	"regexp"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/problem"
)

// Each upgrade of Debian's and Ubuntu's package runs a temporary server, whose init file alters an
// account and ends with SHUTDOWN. super_read_only refuses the write, as it must on a standby. The
// server then skips the rest of the file, and the package manager would wait forever. So solevip
// carries out the shutdown that the file asks for.

var endsWithShutdown = regexp.MustCompile(`(?i)(^|;)\s*SHUTDOWN\s*;?\s*$`)

// greetingTime is how long one check waits for such a server to accept a connection.
const greetingTime = 300 * time.Millisecond

var upgradeWaits = dbstate.Problem{
	Code: problem.PackageWaits, Fixable: true,
	Text: "a package upgrade waits for its temporary server, which is read-only and has skipped its init file; solevip shuts that server down",
}

// missedShutdown returns the server's process, and whether it has outlived such an init file. A
// server greets clients only after recovery, the upgrade of its data and its init file have ended.
func (d dataDir) missedShutdown() (local.Process, bool) {
	p, options := d.host.Find(), map[string]string{}
	command, _ := proc.Read(p.ID, procfs.Proc.CmdLine)
	for _, option := range command {
		name, value, _ := strings.Cut(option, "=")
		options[name] = value
	}
	if options["--init-file"] == "" || options["--socket"] == d.o.Socket {
		return p, false
	}
	if script, _ := local.OwnerOf(d.o.Data).ReadFile(options["--init-file"]); !endsWithShutdown.Match(script) {
		return p, false
	}
	conn, err := confine.To(d.o.Data).Dial(context.Background(), options["--socket"]) // it never waits
	if err != nil {
		return p, false
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(greetingTime))
	_, err = conn.Read(make([]byte, 1))
	return p, err == nil && local.Listener(conn) == p
}

// downState is the state of a server that doesn't respond on its usual socket.
func (p *probe) downState(why error) dbstate.State {
	state := p.host.Down(why)
	if _, missed := p.files.missedShutdown(); missed {
		state.Problems = append(state.Problems, upgradeWaits)
	}
	return state
}
