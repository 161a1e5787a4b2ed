package bmc

import (
	"sync"

	"github.com/solevip/solevip/test/kit/bmc/lockout"
)

// unauthorizedName is the status with which a BMC refuses a disabled user (IPMI 2.0 §13.24).
const unauthorizedName = 0x0d

// Guard makes a controller lock an account, which ipmi_sim can't. A client with a wrong password
// gives up after RAKP 2, so a login counts as failed unless it gets as far as RAKP 4. The count is
// made when the next login begins, or when settle is called.
func Guard(a *lockout.Account) (guard Fault, settle func()) {
	var mu sync.Mutex
	pending := false
	end := func(failed, next bool) {
		mu.Lock()
		defer mu.Unlock()
		if pending && failed {
			a.Fail()
		}
		pending = next
	}
	return func(_ *Session, answer []byte) [][]byte {
		switch PayloadType(answer) {
		case RAKP2:
			if end(true, true); a.Locked() {
				answer[PayloadAt+1] = unauthorizedName
			}
		case RAKP4:
			if answer[PayloadAt+1] == 0 {
				end(false, false)
				a.Succeed()
			}
		}
		return [][]byte{answer}
	}, func() { end(true, false) }
}
