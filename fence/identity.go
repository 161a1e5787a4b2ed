package fence

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Identifier is a Device that can say whose power it cuts, so that what it said when the node was
// known to be behind it can be compared before a shot: a BMC's address may have become another's.
type Identifier interface {
	// Identity is the machine's UUID where the device can read it, else the outlet's name as
	// configured. The same machine gives the same text, as long as the device stays the same.
	// [ErrNoIdentity] when the device has nothing of that kind.
	Identity(ctx context.Context) (string, error)
}

// ErrNoIdentity is the identity of a device that doesn't know whose power it cuts.
var ErrNoIdentity = errors.New("this fence device doesn't report which machine it controls")

// identity asks one device whose power it cuts, within the budget of a call, and compares that with
// what the nodes say of their machines, and with what is recorded. A device that is no
// [Identifier], or has nothing to say and never had, is "".
func (d *lane) identity(ctx context.Context, s Shot) (says string, err error) {
	recorded, known := s.identities[d.Name()]
	id, ok := d.Device.(Identifier)
	if !ok {
		return "", nil
	}
	err = d.call(ctx, s, func(ctx context.Context) error {
		says, err = id.Identity(ctx)
		return err
	})
	switch {
	case errors.Is(err, ErrNoIdentity) && !known:
		return "", nil
	case errors.Is(err, ErrNoIdentity):
		return "", fmt.Errorf("%w: %w; the recorded machine id is %q", ErrOtherMachine, err, recorded)
	case err != nil:
		return "", fmt.Errorf("identity: %w", err)
	case s.cutsOther(says):
		return says, &otherNode{s.Target, s.machines.Owner(says)}
	case known && says != recorded:
		return says, fmt.Errorf("%w: the device reports the machine id %q, but %q was recorded", ErrOtherMachine, says, recorded)
	}
	return says, nil
}

// cutsOther reports whether a device with this identity belongs to the machine of another node.
func (s Shot) cutsOther(identity string) bool {
	owner := s.machines.Owner(identity)
	return owner != "" && owner != s.Target
}

// identify compares the devices of a level. Where no identity is recorded, and no node knows its
// machine, there is nothing to compare, and no time is spent.
func (r *runner) identify(ctx context.Context, l level) error {
	for _, d := range l.devices {
		_, known := r.shot.identities[d.Name()]
		if _, says := d.Device.(Identifier); !known && (!says || len(r.shot.machines) == 0) {
			continue
		}
		at := time.Now()
		says, err := d.identity(ctx, r.shot)
		if err != nil {
			r.note(l, d, ActionIdentity, at, err.Error())
			return &deviceError{device: d.Name(), err: err}
		}
		if says != "" {
			r.note(l, d, ActionIdentity, at, says)
		}
	}
	return nil
}
