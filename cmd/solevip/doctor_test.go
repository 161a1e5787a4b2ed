package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/cmd/solevip/doctor"
	"github.com/solevip/solevip/database/proof"
)

func TestDoctorNamesTheNodeOfACommand(t *testing.T) {
	stopped := doctor.Of(doctor.Warning, "group orders", proof.Stopped("db2", "systemctl start mariadb"))
	for node, want := range map[string]string{"arb": "systemctl start mariadb  # on db2\n", "db2": "systemctl start mariadb\n"} {
		var out strings.Builder
		var c cobra.Command
		c.SetOut(&out)
		err := printFindings(&c, node, []doctor.Finding{stopped}, false)
		if err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("on %s: %v\n%s", node, err, &out)
		}
	}
}
