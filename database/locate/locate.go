// Package locate finds the data directory, socket and port of the database server of a systemd
// unit. It asks the kernel about a running server, and otherwise reads the server's configuration
// and solevip's record. It never logs in, and changes no server.
package locate

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/host/systemctl"
)

// Kind says how a kind of server is installed and configured.
type Kind struct {
	units        func(Query) []string // at least one
	configured   func(unit, properties string) (Place, error)
	unregistered func(unit string) Place // optional: finds data that no configuration names
	usual        Place                   // the last resort, for a server that is down and was never recorded
	allowsProxy  bool                    // logins need no port, so the port key may name a proxy's
}

// Query says which server to find.
type Query struct {
	Keys          Place  // from the configuration file; they win
	Group, Record string // both optional; Record is a file with an earlier [Found]
	Afresh        bool   // the record doesn't choose among several units
	NoSystemd     bool
	Within        time.Duration // limits the wait for systemd; zero is a minute
}

// Find locates a server, which needn't run. It fails if the server contradicts a key.
func (k Kind) Find(q Query) (Found, error) {
	f, err := k.findByUnit(q)
	mayGuess := k.unregistered != nil && q.Keys.Data == "" && (q.NoSystemd || q.Group == "")
	if mayGuess && f.PID == 0 && !hasCluster(f.Data) {
		if p := k.unregistered(q.Keys.Unit); p.Data != "" {
			return Found{Place: q.Keys.or(p).or(k.usual)}, nil
		}
	}
	return f, err
}

// findByUnit chooses the unit, and asks systemd about it if that is possible.
func (k Kind) findByUnit(q Query) (_ Found, err error) {
	last := ReadRecord(q.Record)
	if q.Keys.Unit, err = k.unit(q, last.Unit); err != nil {
		return Found{}, err
	}
	if last.Unit != q.Keys.Unit {
		last = Found{}
	}
	if q.NoSystemd || !systemctl.Booted() {
		if q.Keys.Data != "" && q.Keys.Socket != "" {
			return Found{Place: q.Keys.or(k.usual)}, nil
		}
		return k.inspect(q.Keys, last, "")
	}
	properties, err := showUnit(q)
	switch {
	case err != nil && last.Unit != "":
		return Found{Place: q.Keys.or(last.Place)}, nil
	case match(`(?m)^LoadState=(.*)`, properties) == "not-found":
		return Found{}, fmt.Errorf("%s is not installed: install the server, or set database.unit", q.Keys.Unit)
	}
	return k.inspect(q.Keys, last, properties)
}

// inspect finds the unit's server, and refuses a data directory that its user may not name.
func (k Kind) inspect(keys Place, last Found, properties string) (Found, error) {
	f, err := k.search(keys, last, properties)
	expectUser(f, properties)
	if keys.Data == "" {
		if foreign := checkOwner(f, properties); foreign != nil {
			return Found{Place: Place{Unit: f.Unit, Port: f.Port}}, foreign
		}
	}
	return f, err
}

// search asks the unit's process. It reads the configuration unless the server runs as recorded.
func (k Kind) search(keys Place, last Found, properties string) (Found, error) {
	pid, _ := strconv.Atoi(match(`(?m)^MainPID=(.*)`, properties))
	f := k.observe(pid, keys, last)
	if f.PID != 0 && f.Place == last.Place {
		return f, compare(keys, f.Place)
	}
	configured, err := k.configured(keys.Unit, properties)
	if configured != last.Configured {
		last.Place = configured.or(last.Place) // an edit outdates the record
	}
	f = k.observe(pid, keys, Found{Place: last.or(k.usual), Configured: configured})
	if f.PID != 0 {
		return f, compare(keys, f.Place)
	}
	return f, cmp.Or(err, checkStopped(f, keys, properties))
}

// observe corrects an expected place by the keys, and then by the process if that listens.
func (k Kind) observe(pid int, keys Place, expected Found) Found {
	at, listens := running(pid, keys.or(expected.Place))
	f := Found{Place: at, Configured: expected.Configured}
	if listens {
		f.PID = pid
	}
	if k.allowsProxy && keys.Port != 0 && keys.Port != at.Port {
		f.Port, f.BackendPort = keys.Port, at.Port
	}
	return f
}

// checkStopped fails if a stopped server's data directory is missing, or may be another cluster's.
func checkStopped(f Found, keys Place, properties string) error {
	if _, err := os.Stat(f.Data); err != nil && properties != "" {
		return fmt.Errorf("the data directory of %s is not found (%w): mount or create it, or set database.data", f.Unit, err)
	}
	if DebianConfig(f.Unit) != "" && !sameFile(f.Data, f.Configured.Data) {
		return compare(Place{Data: keys.Data}, f.Configured)
	}
	return nil
}

// Complete checks the place and the control program of a driver, and fills in the empty fields.
func (k Kind) Complete(p Place, control string) (Place, error) {
	if p.Unit == "" || p.Data == "" || p.Socket == "" || p.Port == 0 {
		f, err := k.Find(Query{Keys: p, NoSystemd: control != ""})
		if err != nil {
			return p, err
		}
		p = f.Place
	} else if control == "" && isShared(p.Data) && systemctl.Booted() {
		properties, _ := showUnit(Query{Keys: p}) // without an answer, the server's files name its user
		expectUser(Found{Place: p}, properties)
	}
	switch {
	case !filepath.IsAbs(p.Socket) || !filepath.IsAbs(p.Data):
		return p, fmt.Errorf("the socket %s and the data directory %s must be absolute paths", p.Socket, p.Data)
	case control != "":
		return p, proc.Check(control)
	}
	return p, nil
}
