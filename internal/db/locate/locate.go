// Package locate finds the data directory, socket and port of the database server of a systemd
// unit. It asks the kernel about a running server, and otherwise reads the server's configuration
// and solevip's record. It never logs in, and changes no server.
package locate

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/host/systemctl"
	"github.com/solevip/solevip/proc"
)

// Place is where a server is. For PostgreSQL, Socket is a directory.
type Place struct {
	Unit, Data, Socket string
	Port               uint16
}

// or fills the empty fields from q.
func (p Place) or(q Place) Place {
	return Place{cmp.Or(p.Unit, q.Unit), cmp.Or(p.Data, q.Data), cmp.Or(p.Socket, q.Socket), cmp.Or(p.Port, q.Port)}
}

// Query says which server to find.
type Query struct {
	Keys          Place  // from the configuration file; they win
	Group, Record string // both optional; Record is a file with an earlier [Found]
	Afresh        bool   // the record doesn't choose among several units
	NoSystemd     bool
	Within        time.Duration // limits the wait for systemd; zero is a minute
}

// Found is the result of a search, and as JSON the record for later ones.
type Found struct {
	Place
	Configured Place // what the server's own configuration said
	PID        int   `json:"-"` // 0 unless the server was seen listening
}

// ReadRecord returns zero for a missing or damaged record, which the daemon then writes again.
func ReadRecord(path string) (f Found) {
	text, _ := os.ReadFile(path)
	_ = json.Unmarshal(text, &f)
	return f
}

// Find locates a server, which needn't run. It fails if the server contradicts a key.
func (k Kind) Find(q Query) (f Found, err error) {
	last := ReadRecord(q.Record)
	if q.Keys.Unit, err = k.unit(q, last.Unit); err != nil {
		return f, err
	} else if last.Unit != q.Keys.Unit {
		last = Found{}
	}
	unit := ""
	if !q.NoSystemd && systemctl.Booted() {
		ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(q.Within, time.Minute))
		defer cancel()
		if unit, err = systemctl.Run(ctx, "show", "--property=LoadState,MainPID,Environment,ExecStart", "--", q.Keys.Unit); err != nil && last.Unit != "" {
			return Found{Place: q.Keys.or(last.Place)}, nil
		} else if match(`(?m)^LoadState=(.*)`, unit) == "not-found" {
			return f, fmt.Errorf("%s is not installed: install the server, or set database.unit", q.Keys.Unit)
		}
	} else if q.Keys.Data != "" && q.Keys.Socket != "" {
		return Found{Place: q.Keys.or(k.usual)}, nil
	}
	pid, _ := strconv.Atoi(match(`(?m)^MainPID=(.*)`, unit))
	if is, runs := running(pid, q.Keys.or(last.Place)); runs && is == last.Place {
		return Found{is, last.Configured, pid}, compare(q.Keys, is)
	}
	if f.Configured, err = k.configured(q.Keys.Unit, unit); f.Configured != last.Configured {
		last.Place = f.Configured.or(last.Place) // an edit outdates the record
	}
	f.Place = q.Keys.or(last.Place).or(k.usual)
	if is, runs := running(pid, f.Place); runs {
		return Found{is, f.Configured, pid}, compare(q.Keys, is)
	}
	if _, missing := os.Stat(f.Data); err == nil && missing != nil && unit != "" {
		err = fmt.Errorf("the data directory of %s is not found (%w): mount or create it, or set database.data", f.Unit, missing)
	} else if err == nil && DebianConfig(f.Unit) != "" && !sameFile(f.Data, f.Configured.Data) {
		err = compare(Place{Data: q.Keys.Data}, f.Configured) // that may be another cluster's
	}
	return f, err
}

// unit chooses among the installed servers. Which of them runs doesn't count, because the group's
// own may be down.
func (k Kind) unit(q Query, recorded string) (string, error) {
	if q.Keys.Unit != "" {
		return strings.TrimSuffix(q.Keys.Unit, ".service") + ".service", nil
	}
	units := k.units(q)
	for _, fits := range []func(string) bool{
		func(u string) bool { // the oldest drop-ins name no group
			text, err := os.ReadFile(filepath.Join(root, "etc/systemd/system", u+".d/solevip.conf"))
			return err == nil && cmp.Or(match(` db leave (\S+)`, string(text)), q.Group) == q.Group
		},
		func(u string) bool { return u == recorded && !q.Afresh },
	} {
		if slices.ContainsFunc(units, fits) {
			units = slices.DeleteFunc(units, func(u string) bool { return !fits(u) })
		}
	}
	if len(units) > 1 {
		return "", fmt.Errorf("there are several servers (%s): name one in database.unit", strings.Join(units, ", "))
	}
	return units[0], nil
}

// Complete checks a driver's options, and fills in the empty ones.
func (k Kind) Complete(unit, data, socket *string, port *uint16, control string) (err error) {
	f := Found{Place: Place{*unit, *data, *socket, *port}}
	if f.Unit == "" || f.Data == "" || f.Socket == "" || f.Port == 0 {
		f, err = k.Find(Query{Keys: f.Place, NoSystemd: control != ""})
	}
	if err == nil && (!filepath.IsAbs(f.Socket) || !filepath.IsAbs(f.Data)) {
		err = fmt.Errorf("the socket %s and the data directory %s must be absolute paths", f.Socket, f.Data)
	} else if err == nil && control != "" {
		err = proc.Check(control)
	}
	*unit, *data, *socket, *port = f.Unit, f.Data, f.Socket, f.Port
	return err
}

// Verify fails if a process is a database server, and provably differs from a field of want.
func Verify(pid int, want Place) error {
	is, _ := running(pid, want)
	return compare(want, is)
}

func compare(want, is Place) error {
	for _, key := range [][3]any{{"data", want.Data, is.Data}, {"port", int(want.Port), int(is.Port)}, {"socket", want.Socket, is.Socket}} {
		if key[1] != "" && key[1] != 0 && key[1] != key[2] {
			return &database.LoginError{Message: fmt.Sprintf("database.%s is %v, but the server uses %v", key[:]...), NotFound: true}
		}
	}
	return nil
}

// running corrects p by what the kernel knows of a server, and reports whether that listens. Right
// values stay as they are spelled. Paths and ports inside a container mean nothing here.
func running(pid int, p Place) (_ Place, listens bool) {
	dir := fmt.Sprintf("/proc/%d/", pid)
	name, _ := os.ReadFile(dir + "comm")
	if match(`^(postgres|postmaster|mariadbd|mysqld)\n`, string(name)) == "" || !sameFile(dir+"root", "/") {
		return p, false
	}
	sockets, ports := listeners(dir)
	isData := sameFile(dir+"cwd", p.Data)               // each kind of server works in its data directory
	data, err := os.Readlink(dir + "cwd")               // last, because it proves that the process still ran
	if err != nil || len(sockets) == 0 || data == "/" { // with socket activation it listens before it has started
		return p, false
	}
	if !isData {
		p.Data = strings.TrimSuffix(data, " (deleted)")
	}
	for i, path := range sockets {
		if !filepath.IsAbs(path) {
			sockets[i] = filepath.Join(data, path)
		}
		if in, port, is := strings.Cut(sockets[i], "/.s.PGSQL."); is {
			sockets[i], ports = in, []uint16{number(port, 10)}
		}
	}
	if !slices.ContainsFunc(sockets, func(path string) bool { return path == p.Socket || sameFile(path, p.Socket) }) {
		p.Socket = slices.Min(sockets)
	}
	if len(ports) > 0 && !slices.Contains(ports, p.Port) {
		p.Port = slices.Min(ports) // by default, MySQL's other ports are higher
	}
	return p, true
}

// listeners lists where a process accepts connections. The reads are limited for busy servers:
// listeners are among the first descriptors, and first in the TCP tables (proc_net(5)).
func listeners(dir string) (sockets []string, ports []uint16) {
	own := map[string]bool{}
	fds, _ := os.Open(dir + "fd") // the methods of a nil file only fail
	defer fds.Close()
	names, _ := fds.Readdirnames(8192)
	for _, name := range names {
		target, _ := os.Readlink(dir + "fd/" + name)
		own[target] = true
	}
	for table, limit := range map[string]int64{"unix": 16 << 20, "tcp": 1 << 17, "tcp6": 1 << 17} {
		file, _ := os.Open(dir + "net/" + table)
		text, _ := io.ReadAll(io.LimitReader(file, limit))
		file.Close()
		for line := range strings.Lines(string(text)) {
			switch f := strings.Fields(line); {
			case len(f) == 8 && f[3] == "00010000" && own["socket:["+f[6]+"]"] && f[7][0] != '@' && !strings.Contains(filepath.Base(f[7]), "mysqlx"):
				sockets = append(sockets, f[7])
			case len(f) > 9 && f[3] == "0A" && own["socket:["+f[9]+"]"]:
				ports = append(ports, number(match(`:(.*)`, f[1]), 16))
			}
		}
	}
	return sockets, ports
}

func number(text string, base int) uint16 {
	n, _ := strconv.ParseUint(text, base, 16)
	return uint16(n)
}

func sameFile(a, b string) bool {
	one, _ := os.Stat(a)
	other, _ := os.Stat(b)
	return os.SameFile(one, other)
}
