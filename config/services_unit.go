package config

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/config/internal/report"
)

// maxUnitName, unitName and unitTypes follow systemd.unit(5).
const maxUnitName = 255

var (
	unitName  = regexp.MustCompile(`^[A-Za-z0-9_\\][A-Za-z0-9:_.@\\-]*$`)
	unitTypes = strings.Fields(".service .socket .timer .path .target .mount .automount .swap .device .scope .slice")
	// vitalUnits must run on a backup, too.
	vitalUnits = strings.Fields(`solevip.service dbus.service dbus.socket dbus-broker.service systemd-journald.service
		systemd-udevd.service systemd-networkd.service NetworkManager.service networking.service
		default.target multi-user.target basic.target sysinit.target local-fs.target network.target network-online.target`)
)

// fullUnitName adds .service as systemctl does. A dot alone makes no suffix: php8.2-fpm has none.
func fullUnitName(name string) string {
	if slices.Contains(unitTypes, path.Ext(name)) {
		return name
	}
	return name + ".service"
}

func isMountUnit(name string) bool {
	return path.Ext(name) == ".mount" || path.Ext(name) == ".automount"
}

// validateUnit returns the unit's full name.
func validateUnit(rep *report.Report, name, key string) string {
	full := fullUnitName(name)
	suffix := path.Ext(full)
	stem := strings.TrimSuffix(full, suffix)
	switch {
	case hasResourceClass(name):
		rep.Error(key, "begins with a class of Pacemaker", "write "+itemMeant(name))
	case strings.ContainsAny(name, "*?[, "):
		rep.Error(key, fmt.Sprintf("%q is not the name of one unit", name), "give each unit an item of its own, with its full name")
	case !unitName.MatchString(stem) || len(full) > maxUnitName:
		rep.Error(key, fmt.Sprintf("%q is not the name of a unit", name), "write it as systemctl list-unit-files shows it, such as nginx.service")
	case strings.HasSuffix(stem, "@"):
		rep.Error(key, full+" is a template", "name one instance, such as "+stem+"main"+suffix)
	case suffix == ".device" || suffix == ".scope" || suffix == ".slice":
		rep.Error(key, "a "+suffix+" unit starts no service", "name the service itself")
	case slices.Contains(vitalUnits, full):
		rep.Error(key, "every node needs "+full+", and it would be stopped on the backups", "remove it")
	}
	return full
}
