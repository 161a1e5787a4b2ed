package ipmi

import (
	"log/slog"
	"testing"
	"time"

	"github.com/bougou/go-ipmi/pkg/types"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/test/kit/bmc"
	"github.com/solevip/solevip/test/kit/bmc/lockout"
)

// The BMCs count each login and each session that was left half open. ipmi_sim has only suite 3, and
// the other one has both.
func TestAWrongPasswordLocksNoAccount(t *testing.T) {
	both, _ := inProcess(t, "127.0.0.1:0", types.CipherSuiteID17, types.CipherSuiteID3)
	for _, address := range []string{simulate(t, bmc.Options{Sessions: 3}).Addr(), both} {
		account := lockout.Supermicro()
		guard, settle := bmc.Guard(account)
		address = faulty(t, address, guard)
		p := plan(device(t, Options{Address: address, Password: "wr0ng"}), answered)
		for range 3 {
			fence.Check(t.Context(), p, shot)
		}
		for i := range 6 {
			if i == 3 {
				time.Sleep(10 * time.Second) // a failover waits that long after a first refusal
			}
			fence.Run(t.Context(), p, shot.WithFailover("db1/a", nil), nil, slog.New(slog.DiscardHandler))
		}
		settle()
		if refused, locks := account.Totals(); refused != 2 || locks != 0 {
			t.Errorf("%d refused logins, and %d locks", refused, locks)
		}
		right := device(t, Options{Address: address})
		if r := run(t, right); r.Outcome != fence.Off {
			t.Errorf("with the right password: %v", r.Err)
		}
		for range account.Threshold {
			_, _ = device(t, Options{Address: address, Password: "wr0ng"}).Status(t.Context(), shot)
		}
		if r := run(t, right); r.Outcome == fence.Off {
			t.Error("the BMC locks no account, so this test proves nothing")
		}
	}
}
