// Package rejection tells a peer of the ledger that answers, but refuses this node or is refused by it,
// from one that is unreachable. The two need different remedies. It opens no connection.
package rejection

import (
	"crypto/tls"
	"errors"
	"net"
)

type rejected struct{ error }

func (e rejected) Unwrap() error { return e.error }

// Of marks an error as the refusal of a greeting or a certificate. It leaves nil alone.
func Of(err error) error {
	if err == nil {
		return nil
	}
	return rejected{err}
}

// Is reports whether an error was marked by [Of], or is a certificate's refusal by either side.
func Is(err error) bool {
	_, marked := errors.AsType[rejected](err)
	_, unverified := errors.AsType[*tls.CertificateVerificationError](err)
	alert, _ := errors.AsType[*net.OpError](err) // crypto/tls has no other type for the peer's refusal
	return marked || unverified || alert != nil && alert.Op == "remote error"
}
