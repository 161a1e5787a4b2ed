package examine

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/doctor"
	"github.com/solevip/solevip/config"
)

func TestDoctorWarnsOfAnUntestedVersion(t *testing.T) {
	e := hostExam{}
	for name, server := range map[string]*api.DatabaseServer{
		"new": {Version: "12.3.2-MariaDB"}, "tested": {Version: "11.8.9-MariaDB"}, "down": {}, "elsewhere": nil,
	} {
		e.conf.Groups = append(e.conf.Groups, config.Group{Name: name, Database: &config.Database{Kind: "mariadb"}})
		e.status.Groups = append(e.status.Groups, api.Group{Name: name, Database: &api.Database{Server: server}})
	}
	e.status.Groups = append(e.status.Groups, api.Group{Name: "no longer in the file"})
	got := e.checkVersions()
	if len(got) != 1 || got[0].Level != doctor.Warning || !strings.HasPrefix(got[0].What, "MariaDB 12.3 is untested") {
		t.Errorf("%+v", got)
	}
}
