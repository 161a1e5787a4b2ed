package mysqlbase

import (
	"strings"
	"testing"
)

func TestOwnAddressesAreThoseWithoutSolevipsLine(t *testing.T) {
	for options, want := range map[string]string{
		"--bind-address=127.0.0.1 --mysqlx-bind-address=::1 --bind_address=*":    "127.0.0.1",
		"--bind-address=127.0.0.1 --bind_address=* --bind_address=*":             "*",
		"--bind-address=127.0.0.1 --bind_address=* --loose-bind-address=::1,db1": "::1 db1",
		"--bind-address= --bind_address=*":                                       "*",
		"--bind_address=*":                                                       "",
	} {
		if got := strings.Join(ownAddresses(strings.Fields(options), "*"), " "); got != want {
			t.Errorf("%s: got %q, want %q", options, got, want)
		}
	}
}
