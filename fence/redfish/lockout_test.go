package redfish

import (
	"log/slog"
	"testing"
	"time"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/test/kit/bmc/lockout"
)

func TestAWrongPasswordLocksNoAccount(t *testing.T) {
	m, account := alone(t), lockout.Supermicro()
	m.Guard(account)
	wrong, right := device(t, m, Options{Password: "wr0ng"}), device(t, m, Options{})
	p, err := fence.NewPlan([]fence.Level{{wrong}}, fence.Budgets{Call: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		fence.Check(t.Context(), p, shot)
	}
	for i := range 6 {
		if i == 3 {
			time.Sleep(10 * time.Second) // a failover waits that long after a first refusal
		}
		fence.Run(t.Context(), p, shot.WithFailover("db1/a", nil), nil, slog.New(slog.DiscardHandler))
	}
	if refused, locks := account.Totals(); refused != 2 || locks != 0 {
		t.Errorf("%d refused logins, and %d locks", refused, locks)
	}
	read(t, right, fence.PowerOn)
	for range account.Threshold {
		_, _ = wrong.Status(t.Context(), shot)
	}
	if _, err := right.Status(t.Context(), shot); err == nil {
		t.Error("the BMC locks no account, so this test proves nothing")
	}
}
