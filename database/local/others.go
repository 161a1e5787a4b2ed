//go:build !linux

package local

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"syscall"

	"github.com/solevip/solevip/internal/db/dbstate"
)

// Process is one life of a process.
type Process struct{ ID int }

var errSystem = errors.New("database servers are managed on Linux only")

func ProcessOf(int) Process                   { return Process{} }
func Listener(net.Conn) Process               { return Process{} }
func In(string, ...string) []Process          { return nil }
func (Process) KillCommand() string           { return "" }
func (Process) IsInit() bool                  { return false }
func (Process) Exiting() bool                 { return false }
func (Process) Runs() bool                    { return false }
func (Process) WorksIn(string) bool           { return false }
func (Process) Signal(syscall.Signal) error   { return errSystem }
func (Process) Kill(context.Context) error    { return errSystem }
func Born(string) (string, error)             { return "", errSystem }
func CopyID(string) string                    { return "" }
func Free(string) (uint64, float64, error)    { return 0, 0, errSystem }
func Owner(string) (user, group int, e error) { return 0, 0, errSystem }
func isMountPoint(string) bool                { return false }
func ChownLike(string, string) error          { return errSystem }

func (Process) AwaitExiting(context.Context) error { return errSystem }
func (Process) AwaitExit(context.Context) error    { return errSystem }
func (Process) Disconnect(netip.AddrPort) error    { return errSystem }

func roomOf(string) (room, error) { return room{}, errors.ErrUnsupported }

func MayCreate(string) error { return nil }

func writeBlock(string) error { return nil }

func diskOf(string) (uint64, error) { return 0, errSystem }

func (Exchange) Unpack(context.Context, io.Reader, string, ...string) error { return errSystem }

func Streams(string, []string) ([]dbstate.Stream, error) { return nil, errSystem }
