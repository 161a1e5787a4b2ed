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
		systemd-udevd.service systemd-networkd.service NetworkManager.service networking.service`)
)

// fullUnitName adds .service as systemctl does. A dot alone makes no suffix: php8.2-fpm has none.
func fullUnitName(name string) string {
	if slices.Contains(unitTypes, path.Ext(name)) {
		return name
	}
	return name + ".service"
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
	case suffix == ".mount" || suffix == ".automount":
		rep.Error(key, "systemd can't unmount a file system that is in use", "write mount: {device: ..., path: ...}")
	case !slices.Contains([]string{".service", ".socket", ".timer", ".path"}, suffix):
		rep.Error(key, "a "+suffix+" unit doesn't show whether a service runs", "list the services, sockets, timers or paths themselves")
	case slices.Contains(vitalUnits, full):
		rep.Error(key, "every node needs "+full+", and it would be stopped on the backups", "remove it")
	}
	return full
}
