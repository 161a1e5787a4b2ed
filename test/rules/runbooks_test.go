package rules

import (
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/solevip/solevip/test/kit/manual"
)

func TestEveryAlertLinksToAHeading(t *testing.T) {
	const repository = "https://github.com/solevip/solevip/blob/main/"
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert       string
				Annotations map[string]string
			}
		}
	}
	if err := yaml.Unmarshal([]byte(manual.Text(t, "packaging/prometheus.rules.yaml")), &file); err != nil {
		t.Fatal(err)
	}
	alerts := 0
	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			alerts++
			url := rule.Annotations["runbook_url"]
			if link, ours := strings.CutPrefix(url, repository); !ours || !manual.HasHeading(t, link) {
				t.Errorf("%s: runbook_url %q is no heading of the manual", rule.Alert, url)
			}
		}
	}
	if alerts == 0 {
		t.Error("no alerts were found")
	}
}
