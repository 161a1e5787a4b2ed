package ipmi

import (
	"context"
	"errors"
	"testing"

	"github.com/bougou/go-ipmi/pkg/bmc"
	"github.com/bougou/go-ipmi/pkg/hal/mock"
	"github.com/bougou/go-ipmi/pkg/handlers"
	"github.com/bougou/go-ipmi/pkg/server"
	"github.com/bougou/go-ipmi/pkg/transport/udp"
	"github.com/bougou/go-ipmi/pkg/types"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/test/kit/need"
)

// inProcess serves a BMC that knows the given suites only: ipmi_sim has no SHA-256.
func inProcess(t *testing.T, address string, suites ...types.CipherSuiteID) (string, *mock.Chassis) {
	t.Helper()
	address, chassis, _ := serve(t, address, bmc.WithCipherSuites(suites))
	return address, chassis
}

func serve(t *testing.T, address string, options ...bmc.Option) (string, *mock.Chassis, *bmc.BMC) {
	t.Helper()
	hal := mock.New()
	chassis := hal.Chassis().(*mock.Chassis)
	chassis.On = true
	b := bmc.New(bmc.DeviceInfo{IPMIVersion: 0x20}, [16]byte{1}, hal, options...)
	user, err := b.Users.Add(2, "fence")
	if err != nil {
		t.Fatal(err)
	}
	user.SetPassword([]byte(password))
	user.Enabled = true
	// The least that may switch a chassis.
	user.ChannelAccess[1] = bmc.UserChannelAccess{MaxPrivilege: bmc.PrivilegeLevelOperator, Enabled: true}
	conn, err := udp.Listen(address)
	if err != nil {
		need.Missing(t, "needs a loopback address: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	registry := handlers.NewRegistry()
	handlers.RegisterAllHandlers(registry)
	registry.RegisterFunc(types.CommandGetDeviceID, deviceID)
	s := server.NewServer(b, conn, server.WithHandlerRegistry(registry))
	served := make(chan error, 1)
	go func() { served <- s.Serve(ctx) }()
	t.Cleanup(func() {
		cancel()
		s.Close()
		<-served
	})
	return conn.LocalAddr().String(), chassis, b
}

// atPowerCommand replaces the power switch. It is an option, because a change to a BMC that already
// serves would be a data race.
func atPowerCommand(do func()) bmc.Option {
	return func(b *bmc.BMC) {
		b.HAL().Chassis().(*mock.Chassis).SetPowerHook = func(bool) error { do(); return nil }
	}
}

// deviceID answers Get Device ID with all of the firmware's major revision, whose bit 7 says that the BMC isn't ready. The
// library's own answer leaves that out.
func deviceID(_ context.Context, h *handlers.HandlerContext, _ []byte) ([]byte, types.CompletionCode, error) {
	return []byte{0, 0, h.BMC.Info.FirmwareMajor, 0, h.BMC.Info.IPMIVersion, 0, 0, 0, 0, 0, 0}, types.CodeOK, nil
}

func TestSuite17(t *testing.T) {
	address, _ := inProcess(t, "127.0.0.1:0", types.CipherSuiteID17)
	d := device(t, Options{Address: address})
	if r := run(t, d); r.Outcome != fence.Off {
		t.Errorf("got %+v", r)
	}
	if d.first.Load() != 17 {
		t.Errorf("suite %d is remembered, want 17", d.first.Load())
	}
}

func TestSuiteIsFoundAgainAfterTheBMCWasReplaced(t *testing.T) {
	address, _ := inProcess(t, "127.0.0.1:0", types.CipherSuiteID3)
	d := device(t, Options{Address: address})
	d.first.Store(17)
	power(t, d, fence.PowerOn)
	if d.first.Load() != 3 {
		t.Errorf("suite %d is remembered, want 3", d.first.Load())
	}
}

func TestWrongPasswordWithSuite17(t *testing.T) {
	address, _ := inProcess(t, "127.0.0.1:0", types.CipherSuiteID17)
	if _, err := device(t, Options{Address: address, Password: "wr0ng"}).Status(t.Context(), shot); !errors.Is(err, ErrAuth) {
		t.Errorf("got %v", err)
	}
}

func TestPrivilegeBeyondTheUsers(t *testing.T) {
	address, _ := inProcess(t, "127.0.0.1:0", types.CipherSuiteID17)
	if _, err := device(t, Options{Address: address, Privilege: "administrator"}).Status(t.Context(), shot); !errors.Is(err, ErrAuth) {
		t.Errorf("got %v", err)
	}
}

func TestIPv6(t *testing.T) {
	address, _ := inProcess(t, "[::1]:0", types.CipherSuiteID17)
	power(t, device(t, Options{Address: address}), fence.PowerOn)
}

// A stuck BMC of the other implementation: it accepts, and the power stays.
func TestStuckBMCWithSuite17(t *testing.T) {
	t.Parallel()
	address, _, _ := serve(t, "127.0.0.1:0", bmc.WithCipherSuites([]types.CipherSuiteID{types.CipherSuiteID17}), atPowerCommand(func() {}))
	if r := runStuck(t, device(t, Options{Address: address})); r.Outcome != fence.NotOff {
		t.Errorf("got %+v", r)
	}
}

func TestBMCWithoutAGUIDHasNoIdentity(t *testing.T) {
	address, _ := inProcess(t, "127.0.0.1:0", types.CipherSuiteID17)
	if id, err := device(t, Options{Address: address}).Identity(t.Context()); id != "" || !errors.Is(err, fence.ErrNoIdentity) {
		t.Errorf("got %q (%v)", id, err)
	}
}
