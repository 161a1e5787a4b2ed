package examine

import (
	"testing"

	"github.com/solevip/solevip/config"
)

func TestAWebhookPressesNoPowerButton(t *testing.T) {
	webhook, bmc := config.Device{Webhook: &config.Webhook{}}, config.Device{IPMI: &config.IPMI{}}
	for want, levels := range map[bool][][]config.Device{false: {{webhook}}, true: {{webhook}, {bmc}}} {
		e := hostExam{node: "db1", conf: config.Config{Fencing: []config.Fencing{{Node: "db1", Levels: levels}}}}
		if got := e.requirements().Fenced; got != want {
			t.Errorf("with %d levels, a BMC may fence: %v", len(levels), got)
		}
	}
}
