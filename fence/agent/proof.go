package agent

import (
	"fmt"
	"path/filepath"
	"strings"
)

// notPower are agents that cut no power, or read none: what they call off proves nothing. Those
// that cut a node off its storage or network are told by their metadata, too.
var notPower = map[string]string{
	"fence_ack_manual":      "the agent only asks an operator; use solevip fence confirm, which also records the answer",
	"fence_aws_vpc_net":     "the agent changes the security groups of a machine that keeps running, and open connections may stay; fence_aws cuts its power",
	"fence_compute":         "the agent marks a host as down in OpenStack, and doesn't power it off",
	"fence_crosslink":       "the agent reports a link that is not responding as off",
	"fence_evacuate":        "the agent marks a host as down in OpenStack, and doesn't power it off",
	"fence_heuristics_ping": "the agent only pings, and powers nothing off",
	"fence_kdump":           "the agent waits for a message from a crashing kernel, and can't read the power state",
	"fence_mpath":           "the agent only disconnects a node from its storage, so its VIPs stay up",
	"fence_sbd":             "the agent only leaves a message for the node, and can't read the power state",
	"fence_scsi":            "the agent only disconnects a node from its storage, so its VIPs stay up",
	"fence_watchdog":        "the agent only waits for the node's own watchdog",
}

// names are an agent's own, and that of the program that it is a link to.
func names(path string) []string {
	all := []string{filepath.Base(path)}
	if real, err := filepath.EvalSymlinks(path); err == nil {
		all = append(all, filepath.Base(real))
	}
	return all
}

// refused refuses an agent by one of its names.
func refused(names []string) error {
	for _, name := range names {
		if why, ok := notPower[name]; ok {
			return fmt.Errorf("%s can't confirm a power-off: %s", name, why)
		}
	}
	return nil
}

// cutsPower refuses an agent whose metadata says that it cuts something else than power, or that it
// can't read the power back.
func (m *Metadata) cutsPower() error {
	switch {
	case m.unfences:
		return fmt.Errorf("%s disconnects a node from its storage or network without powering it off, so its VIPs may stay up", m.Name)
	case !m.actions["off"]:
		return fmt.Errorf("%s has no action off: a reboot can't be verified", m.Name)
	case !m.actions["status"]:
		return fmt.Errorf("%s has no action status: a power-off can't be verified", m.Name)
	}
	for option := range fakes {
		if p := m.parameters[option]; p.kind == boolean && truth(p.preset) {
			return fmt.Errorf("%s can't confirm a power-off: %s is its default, and %s", m.Name, option, fakes[option])
		}
	}
	return nil
}

// fakes are options with which an agent would say off without knowing it. Some agents ask only
// whether an option was given: no value makes these good.
var fakes = map[string]string{
	"missing_as_off":  "a machine that the device can't see would count as off",
	"network_fencing": "a machine whose network is cut would count as off while it runs",
	"network-fencing": "a machine whose network is cut would count as off while it runs",
}

// ours are options that say what to do, or that nothing be done.
var ours = map[string]string{
	"action":  "solevip chooses the action itself",
	"option":  "this is an obsolete name for action, and solevip chooses the action itself",
	"help":    "with this option the agent does nothing, and reports success",
	"version": "with this option the agent does nothing, and reports success",
}

// leaks are options that write secrets to a file.
var leaks = map[string]bool{"debug": true, "debug_file": true, "boto3_debug": true}

// lax are options with which whoever is on the way can forge an answer.
var lax = map[string]bool{"ssl_insecure": true, "insecure": true, "notls": true, "disable_ssl": true}

// needed are options that an agent can do without, only to guess whom to shoot.
var needed = map[string]map[string]string{
	"fence_redfish": {"systems_uri": "without this option the agent powers off the BMC's last system, whichever that is"},
}

// suspicious says why an option is refused, whatever the agent's metadata says of it, or in doubt.
func suspicious(option, value string) (what, hint string, doubt bool) {
	switch {
	case fakes[option] != "":
		return "could falsely confirm a power-off: " + fakes[option], "remove it", false
	case option == "method" && strings.EqualFold(value, "cycle"):
		return "could falsely confirm a power-off: a power cycle succeeds while the machine runs", "write onoff, or remove it", false
	case ours[option] != "":
		return "can't be set in the configuration: " + ours[option], "remove it", false
	case leaks[option]:
		return "writes the passwords into a file", "remove it; try the agent by hand instead", false
	case lax[option] && truth(value):
		return "lets an attacker on the network fake a power-off", "remove it where the device has a certificate that can be checked", true
	}
	return "", "", false
}
