// Package ipmi is a [fence.Device] for a baseboard management controller (BMC) that speaks IPMI 2.0
// over LAN (RMCP+). It switches the chassis off and on, and reads its power state.
//
// Each call opens a new session, and always closes it. The cipher suites are named explicitly,
// because asking a BMC for its list takes seconds, and some answer wrongly. Only authenticated
// answers count. Errors distinguish a refused password from a BMC that doesn't answer, and never
// contain the password.
//
// The device resends lost datagrams, and retries nothing else. Package fence decides the order of
// commands.
package ipmi

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/bougou/go-ipmi/pkg/client"
	"github.com/bougou/go-ipmi/pkg/command/chassis"
	"github.com/bougou/go-ipmi/pkg/types"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
)

const (
	defaultPort    = "623"
	defaultTimeout = time.Second
	// Sends is how often a datagram is sent before its receiver counts as silent.
	Sends   = 3
	retries = Sends - 1
	// The longest that fit an IPMI 2.0 session, in bytes (§13.20, §22.30).
	maxUsername, maxPassword = 16, 20
)

// Errors that callers tell apart.
var (
	ErrAuth        = fence.ErrBMCLogin
	ErrUnreachable = fence.ErrBMCSilent
	ErrCipher      = problem.Mark(problem.FenceNoCipher, errors.New("the BMC accepts none of the cipher suites"))
	ErrStarting    = fence.ErrBMCStarting
	ErrFull        = problem.Mark(problem.FenceNoSession, errors.New("the BMC has no free session; other programs are using them all"))
	// ErrLogin means that a login failed for another reason than its password or its cipher suite.
	ErrLogin = problem.Mark(problem.FenceDeviceError, errors.New("the BMC's answers to the login are faulty"))
	// ErrNotAuthentic means that answers came inside the session, and all of them failed its checks.
	ErrNotAuthentic = errors.New("no authentic answer from the BMC")
)

// Options name a BMC and how to log in.
type Options struct {
	Address  string // host or host:port; port 623 unless given
	Username string
	Password string
	// Key is the BMC's K_g, where it has one: a text, or hexadecimal digits after 0x.
	Key string
	// Ciphers are the suites to try, in order; 17 (SHA-256) and 3 (SHA-1) unless given.
	Ciphers []int
	// Timeout is the wait for the answer to one datagram, which is sent [Sends] times; 1 s unless given.
	Timeout time.Duration
	// Privilege is operator, which is enough for the chassis, or administrator.
	Privilege string
}

// Device is one BMC.
type Device struct {
	name, address      string
	username, password string
	key                []byte // K_g; empty: the BMC has none
	suites             []types.CipherSuiteID
	timeout            time.Duration
	privilege          types.PrivilegeLevel
	// first is the suite to begin with; negative: as in suites. It opened the last session, or follows one that
	// the BMC left unanswered. Most sessions then begin without a refusal.
	first atomic.Int32
	// opened says that some suite has opened a session.
	opened atomic.Bool
}

// New checks the options. It doesn't speak to the BMC.
func New(o Options) (*Device, error) {
	d := &Device{username: o.Username, password: o.Password, timeout: o.Timeout}
	d.first.Store(-1)
	if err := d.parse(o); err != nil {
		return nil, fmt.Errorf("ipmi fence device %q: %w", o.Address, err)
	}
	return d, nil
}

func (d *Device) parse(o Options) error {
	host, port, err := fence.SplitAddress(o.Address, defaultPort)
	if err != nil {
		return err
	}
	d.address, d.name = net.JoinHostPort(host, port), "ipmi "+host
	if port != defaultPort {
		d.name = "ipmi " + d.address
	}
	switch {
	case o.Username == "" || len(o.Username) > maxUsername:
		return problem.Mistake(fmt.Sprintf("username has %d bytes", len(o.Username)), fmt.Sprintf("IPMI wants 1 to %d", maxUsername))
	case o.Password == "":
		return problem.Mistake("no password", "give the BMC's user one")
	case len(o.Password) > maxPassword:
		return problem.Mistake(fmt.Sprintf("password has %d bytes", len(o.Password)), fmt.Sprintf("IPMI 2.0 allows %d", maxPassword))
	case o.Timeout < 0:
		return problem.Mistake(fmt.Sprintf("timeout %v", o.Timeout), "give a positive duration")
	}
	if d.timeout == 0 {
		d.timeout = defaultTimeout
	}
	if d.key, err = parseKey(o.Key); err != nil {
		return err
	}
	if d.privilege, err = privilege(o.Privilege); err != nil {
		return err
	}
	d.suites, err = suites(o.Ciphers)
	return err
}

func privilege(name string) (types.PrivilegeLevel, error) {
	switch name {
	case "", "operator":
		return types.PrivilegeLevelOperator, nil
	case "administrator":
		return types.PrivilegeLevelAdministrator, nil
	}
	return 0, problem.Mistake(fmt.Sprintf("privilege %q", name), "use operator or administrator")
}

func suites(numbers []int) ([]types.CipherSuiteID, error) {
	if len(numbers) == 0 {
		numbers = []int{17, 3}
	}
	var ids []types.CipherSuiteID
	for _, n := range numbers {
		id := types.CipherSuiteID(n)
		_, integrity, encryption, known := types.GetCipherSuiteAlgorithms(id)
		switch {
		case !known || int(id) != n:
			return nil, problem.Mistake(fmt.Sprintf("cipher suite %d isn't known", n), "use 17 or 3")
		case integrity == types.IntegrityAlg_None:
			return nil, problem.Mistake(fmt.Sprintf("cipher suite %d doesn't authenticate answers: anybody could fake a power-off", n), "use 17 or 3")
		case encryption != types.CryptAlg_None && encryption != types.CryptAlg_AES_CBC_128:
			return nil, problem.Mistake(fmt.Sprintf("cipher suite %d encrypts with RC4, which isn't supported", n), "use 17 or 3")
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// Name is "ipmi" and the address.
func (d *Device) Name() string { return d.name }

// Status reads the chassis power. The off of a BMC that is still starting is unknown: OpenBMC says so
// until it has found out. It sets the same flag for good once one of its services has failed, so the
// flag is ignored for a BMC that has just been seen to switch the power off.
func (d *Device) Status(ctx context.Context, s fence.Shot) (fence.PowerState, error) {
	power := fence.PowerUnknown
	err := d.session(ctx, func(c *client.Client) error {
		status, err := c.GetChassisStatus(ctx)
		if err != nil {
			return fmt.Errorf("chassis status: %w", err)
		}
		if status.PowerIsOn {
			power = fence.PowerOn
			return nil
		}
		if s.SwitchedOff() {
			power = fence.PowerOff
			return nil
		}
		about, err := c.GetDeviceID(ctx)
		if _, refused := types.IsResponseError(err); err != nil && !refused {
			return fmt.Errorf("device ID: %w", err)
		}
		if err == nil && !about.DeviceAvailable {
			return ErrStarting
		}
		power = fence.PowerOff
		return nil
	})
	return power, err
}

// Warning reports a BMC whose off would not be believed.
func (d *Device) Warning(ctx context.Context) (text string) {
	_ = d.session(ctx, func(c *client.Client) error {
		about, err := c.GetDeviceID(ctx)
		if err == nil && !about.DeviceAvailable {
			text = `the BMC reports itself as "not available", so it can't confirm a machine that is already off; if that lasts, restart the BMC`
		}
		return err
	})
	return text
}

// notInThisState is the completion code of a BMC that won't switch off what is off, or on what is on
// (IPMI 2.0 §5.2, D5h).
const notInThisState = 0xd5

// notPrivileged is the completion code for a command beyond the session's privilege (IPMI 2.0 §5.2, D4h).
const notPrivileged = 0xd4

// Off sends chassis power down, which is immediate. That power is off already is success.
func (d *Device) Off(ctx context.Context, s fence.Shot) error {
	return d.control(ctx, s, "chassis power down", chassis.ChassisControlPowerDown, false)
}

// On sends chassis power up. That power is on already is success.
func (d *Device) On(ctx context.Context, s fence.Shot) error {
	return d.control(ctx, s, "chassis power up", chassis.ChassisControlPowerUp, true)
}

// control gives one order. One whose answer is lost is given again only if the power can be read, isn't
// as ordered, and the order may still be given: a fencer that slept in between doesn't switch off what
// somebody switched on meanwhile. (The library would repeat the datagram and ask nobody.) The power is
// read in a new session if the BMC dropped this one.
func (d *Device) control(ctx context.Context, s fence.Shot, what string, order chassis.ChassisControl, on bool) error {
	sent, lost := 0, error(nil)
	return d.session(ctx, func(c *client.Client) error {
		for {
			if sent > 0 {
				power, unread := c.WithRetry(retries - 1).GetChassisStatus(ctx)
				switch {
				case unread != nil:
					return fmt.Errorf("%s: %w", what, unread)
				case power.PowerIsOn == on:
					return nil
				case sent == Sends:
					return fmt.Errorf("%s: %w", what, lost)
				}
			}
			if err := s.Allowed(); err != nil {
				return err
			}
			_, err := c.WithRetry(0).ChassisControl(ctx, order)
			refused, answered := types.IsResponseError(err)
			switch {
			case err == nil, answered && refused.CompletionCode() == notInThisState:
				return nil
			case answered && refused.CompletionCode() == notPrivileged:
				return fmt.Errorf("%w: as %s, user %s may not switch the power", ErrAuth, d.privilege, d.username)
			case ctx.Err() != nil, !silent(err):
				return fmt.Errorf("%s: %w", what, err)
			}
			sent, lost = sent+1, err
		}
	})
}
