package agent

import (
	"path"
	"slices"

	"github.com/solevip/solevip/internal/service"
)

// This file has what the meta-data of well-known agents does not say.

// checkPurpose refuses the agents whose addresses would stay up without a lease.
func checkPurpose(a service.Agent) error {
	if !slices.Contains([]string{"IPaddr", "IPaddr2", "IPv6addr", "SendArp"}, a.Type) {
		return nil
	}
	return unusable(refusal("name", a.Type+" manages an address, which is solevip's own job",
		`list the address in the group's instances, and write "- addresses" in this item's place`))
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
// reports an active volume group as running, and can't stop it.
func knownChoices(a service.Agent, option string) []string {
	switch a.Type + " " + option {
	case "LVM-activate vg_access_mode":
		return []string{"system_id", "tagging", "lvmlockd", "clvmd"}
	case "LVM-activate activation_mode":
		return []string{"exclusive", "shared"}
	}
	return nil
}

// knownRisks warns of agents whose monitor may report a stop too early.
func knownRisks(a service.Agent) []service.Finding {
	if a.Type != "Filesystem" {
		return nil
	}
	return []service.Finding{{
		Key:    "name",
		What:   "Filesystem reports a disk as stopped while a container still has it mounted",
		Remedy: "use a mount item, which checks the device",
	}}
}

// checkTarget refuses a Filesystem on one of the node's own directories.
func checkTarget(a service.Agent) error {
	if a.Type == "Filesystem" && path.Clean(a.Options["directory"]) == "/" {
		return unusable(refusal("options.directory", "the node itself needs this directory", "choose an empty directory"))
	}
	return nil
}
