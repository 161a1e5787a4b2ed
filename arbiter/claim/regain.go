package claim

import (
	"errors"
	"fmt"

	"github.com/solevip/solevip/arbiter"
)

// CheckSameLedger decides whether a holder in failsafe mode may give up its promises for a ledger
// that it has read by other addresses or credentials. known is the holder's last record. It returns
// nil only if the read one continues that, and would renew this boot's leases.
func CheckSameLedger(self arbiter.Boot, known, read arbiter.Record) error {
	switch {
	case read.Origin.ID != known.Origin.ID || read.Era() != known.Era():
		return errors.New("that ledger was restored or moved")
	case !read.Current(self):
		return fmt.Errorf("that ledger doesn't know this boot of %s", self.Node)
	case read.Nodes[self.Node].Renewals < known.Nodes[self.Node].Renewals:
		return fmt.Errorf("that ledger lacks the last lease renewal of %s", self.Node)
	}
	for name, was := range known.Groups {
		if is := read.Groups[name]; was.Holder == self && (is.Holder != self || is.Epoch != was.Epoch) {
			return fmt.Errorf("in that ledger %s doesn't hold %s", self.Node, name)
		}
	}
	return nil
}
