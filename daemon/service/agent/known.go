package agent

import (
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/internal/service"
)

// This file has what the meta-data of well-known agents does not say.

// checkPurpose refuses the agents whose addresses would stay up without a lease.
func checkPurpose(a service.Agent) error {
	if !slices.Contains([]string{"IPaddr", "IPaddr2", "IPv6addr", "SendArp"}, a.Type) {
		return nil
	}
	return unusable(refusal("name", a.Type+" manages an address, which is solevip's own job",
		`list the address in the group's instances, and write "- addresses" in place of this item`))
}

func insteadOfPromotable(a service.Agent) string {
	switch a.Type {
	case "mysql", "mariadb", "pgsql", "pgsqlms":
		return "use the group's database section for replication, or a mount and a unit for a shared disk"
	case "drbd":
		return "use a mount, with DRBD's auto-promote and its quorum"
	}
	return "run the service as a unit, with its data on a mount"
}

// knownChoices are values that the meta-data calls strings. With any other value, LVM-activate
// reports an active volume group as running, and can't stop it. Filesystem would evict nobody.
func knownChoices(a service.Agent, option string) []string {
	switch a.Type + " " + option {
	case "LVM-activate vg_access_mode":
		return []string{"system_id", "tagging", "lvmlockd", "clvmd"}
	case "LVM-activate activation_mode":
		return []string{"exclusive", "shared"}
	case "Filesystem force_unmount":
		return []string{"true", "safe", "false", "yes", "no", "on", "off", "1", "0"}
	}
	return nil
}

var hostName = regexp.MustCompile(`^[A-Za-z][\w.-]*$`)

// knownRisks warns of settings with which an agent's stop can't be relied on.
func knownRisks(a service.Agent) []service.Finding {
	var f service.Finding
	switch {
	case a.Type == "Filesystem" && slices.Contains([]string{"false", "no", "off", "0"}, a.Options["force_unmount"]):
		f.Key, f.Remedy = "options.force_unmount", "leave the option out"
		f.What = "without force_unmount, a shell in the directory makes the stop fail, which can get the node fenced"
	case a.Type == "Filesystem" && strings.HasPrefix(a.Options["device"], "/dev/"):
		f.Key, f.Remedy = "name", "use a mount item, which checks the device"
		f.What = "Filesystem reports a disk as stopped while a container still has it mounted"
	case a.Type == "Filesystem" && isBind(a.Options) && a.Options["force_unmount"] != "safe":
		f.Key, f.Remedy = "options.force_unmount", "write force_unmount: safe"
		f.What = "to free a busy bind mount, Filesystem kills the users of the whole disk that it comes from"
	case a.Type == "exportfs" && hostName.MatchString(a.Options["clientspec"]):
		f.Key, f.Remedy = "options.clientspec", "write an address or a network"
		f.What = "exportfs loses track of an export to a host name that is not the canonical one, and its disk stays busy"
	default:
		return nil
	}
	return []service.Finding{f}
}
