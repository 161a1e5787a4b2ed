// Package redfish is a [fence.Device] for a baseboard management controller (BMC) that speaks
// Redfish (DMTF DSP0266) over HTTPS. It sends the reset types ForceOff and On, and reads
// PowerState.
//
// If a BMC has several systems, the options must select one by its id or UUID. The BMC's
// certificate is verified by an authority, or by its fingerprint. Only the literal state Off counts
// as off, for the system and for its chassis.
//
// Each call uses one connection with Basic authentication, so it takes none of the BMC's few
// session slots. Nothing is sent to another host, whatever a link or a redirect says. Names and
// errors never contain the password. Package fence decides the order of commands.
//
// The package uses net/http directly. It needs only a few requests, and must control where they go
// and how large an answer may be.
package redfish

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/network/web"
	"github.com/solevip/solevip/internal/problem"
)

const (
	defaultPort    = "443"
	defaultTimeout = 10 * time.Second
	defaultConnect = 3 * time.Second
)

// Errors that callers tell apart.
var (
	ErrAuth        = fence.ErrBMCLogin
	ErrUnreachable = fence.ErrBMCSilent
	ErrUntrusted   = problem.Mark(problem.FenceUntrusted, errors.New("the BMC's certificate isn't trusted"))
	// ErrSystem says that the machine that is meant isn't behind this BMC, or can't be told from others.
	ErrSystem = problem.Mark(problem.FenceOtherMachine, errors.New("wrong Redfish system"))
)

// Options name a BMC, how to log in, and which of its systems is meant.
type Options struct {
	Address  string // host or host:port; port 443 unless given
	Username string
	Password string

	CA          []byte // PEM of the authorities to trust; the system's unless given
	Fingerprint string // SHA-256 of the BMC's certificate, in hexadecimal; instead of CA
	ServerName  string // the name in the certificate, where it isn't the host of Address

	// System is the id of the computer system, and UUID its UUID. Either may be left out, and both
	// where the BMC has one system only; what is given must match.
	System, UUID string

	Timeout time.Duration // of one call; 10 s unless given
	Connect time.Duration // within it, until the BMC accepts a connection; 3 s unless given
}

// Device is one computer system behind a BMC.
type Device struct {
	name, address      string
	username, password string
	trust              *tls.Config
	system, uuid       string
	timeout, connect   time.Duration
	// secrets are texts that no error may show, in case the BMC repeats them.
	secrets []string
	// found is where the system was, so that later calls need not search. What is read there is
	// checked each time all the same.
	found atomic.Pointer[string]
	// housed says that the system's chassis could be read while it was on. Then that needn't be tried at each reading.
	housed atomic.Bool
	// remark is what the last reading has besides on or off.
	remark atomic.Pointer[string]
}

// New checks the options. It doesn't speak to the BMC.
func New(o Options) (*Device, error) {
	d := &Device{username: o.Username, password: o.Password, system: o.System, timeout: o.Timeout, connect: o.Connect}
	if err := d.configure(o); err != nil {
		return nil, fmt.Errorf("redfish fence device %q: %w", o.Address, err)
	}
	return d, nil
}

func (d *Device) configure(o Options) error {
	host, port, err := fence.SplitAddress(o.Address, defaultPort)
	if err != nil {
		return err
	}
	d.address, d.name = net.JoinHostPort(host, port), "redfish "+host
	if port != defaultPort {
		d.name = "redfish " + d.address
	}
	switch {
	case o.Username == "" || strings.Contains(o.Username, ":"):
		return problem.Mistake("username is empty or has a colon, which HTTP doesn't allow", "name a user of the BMC")
	case o.Password == "":
		return problem.Mistake("no password", "give the BMC's user one")
	case o.Timeout < 0 || o.Connect < 0:
		return problem.Mistake(fmt.Sprintf("timeout %v, connect %v", o.Timeout, o.Connect), "give positive durations")
	case strings.ContainsAny(o.System, "/?#%") || o.System == "." || o.System == "..":
		return problem.Mistake(fmt.Sprintf("system %q isn't an id", o.System), "give the last part of its path, as in /redfish/v1/Systems/1")
	}
	d.timeout, d.connect = cmp.Or(d.timeout, defaultTimeout), cmp.Or(d.connect, defaultConnect)
	if o.UUID != "" {
		if d.uuid, err = parseUUID(o.UUID); err != nil {
			return err
		}
	}
	basic := base64.StdEncoding.EncodeToString([]byte(d.username + ":" + d.password))
	d.secrets = []string{basic, d.password}
	d.trust, err = web.Trust{CA: o.CA, Fingerprint: o.Fingerprint, ServerName: o.ServerName}.Config()
	return err
}

// Name is "redfish" and the address, with the system where one is named.
func (d *Device) Name() string {
	if d.system != "" {
		return d.name + " system " + d.system
	}
	return d.name
}

// Status reads the power.
func (d *Device) Status(ctx context.Context, _ fence.Shot) (fence.PowerState, error) {
	power := fence.PowerUnknown
	err := d.errand(ctx, web.Always, func(e *errand) error {
		s, err := e.find()
		if err == nil {
			power, err = e.power(s)
		}
		return err
	})
	return power, err
}

// Remark says why the last reading was on, where the system itself says something else.
func (d *Device) Remark() string {
	if text := d.remark.Load(); text != nil {
		return *text
	}
	return ""
}

// Off sends ForceOff, which is immediate. A BMC that refuses is asked for the power: that it is
// off already is success.
func (d *Device) Off(ctx context.Context, shot fence.Shot) error {
	return d.reset(ctx, shot, "ForceOff", fence.PowerOff)
}

// On sends On. That it is on already is success.
func (d *Device) On(ctx context.Context, shot fence.Shot) error {
	return d.reset(ctx, shot, "On", fence.PowerOn)
}

// reset sends a kind of reset, unless that is where the power is.
func (d *Device) reset(ctx context.Context, shot fence.Shot, kind string, to fence.PowerState) error {
	return d.errand(ctx, shot.Allowed, func(e *errand) error {
		s, err := e.find()
		if err != nil {
			return err
		}
		refused := e.reset(s, kind, to, shot.Allowed)
		if _, ok := errors.AsType[*refusal](refused); !ok {
			return refused
		}
		if again, err := e.read(s.path); err == nil {
			if power, err := e.power(again); err == nil && power == to {
				return nil
			}
		}
		return refused
	})
}

// Identity is the system's UUID, as SMBIOS has it.
func (d *Device) Identity(ctx context.Context) (string, error) {
	var id string
	err := d.errand(ctx, web.Always, func(e *errand) error {
		s, err := e.find()
		if err != nil {
			return err
		}
		if id, err = parseUUID(s.UUID); err != nil {
			return fmt.Errorf("%s has the UUID %q: %w", s.path, s.UUID, fence.ErrNoIdentity)
		}
		return nil
	})
	return id, err
}
