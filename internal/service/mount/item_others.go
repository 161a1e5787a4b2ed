//go:build !linux

package mount

import (
	"context"
	"errors"

	"github.com/solevip/solevip/internal/service"
)

var errNeedsLinux = errors.New("a mount needs Linux")

type item struct{}

// New returns an item that is invalid.
func New(service.Env, service.Spec) service.Item { return item{} }

func (item) Start(context.Context) error { return errNeedsLinux }
func (item) Stop(context.Context) error  { return nil }

func (item) Look(context.Context, service.State) service.Result {
	return service.Result{State: service.Invalid, Why: errNeedsLinux.Error()}
}

// Check warns that nothing was checked.
func Check(context.Context, service.Spec) []service.Finding {
	return []service.Finding{{What: errNeedsLinux.Error(), Remedy: "check the configuration on a member"}}
}
