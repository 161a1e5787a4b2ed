package config

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/solevip/solevip/config/internal/schema"
)

// Key describes one key of the file, for the reference.
type Key struct {
	Path    string // groups.GROUP.instances[].vrid
	Type    string
	Default string // "required", the default, or how it is computed; empty: none
}

// Keys lists every key that a file may have, in the order of the schema.
func Keys() []Key {
	var keys []Key
	for _, k := range schema.Keys[Config]() {
		keys = append(keys, Key(k))
	}
	return keys
}

var hints = schema.Hints{
	Reference:   "docs/configuration.md",
	NotAMapping: "write keys, such as cluster: and groups:",
	HasPort:     "write the address alone; the port between the nodes is cluster.port",
	UnknownKey:  explainUnknownKey,
}

// replacements says what to write instead of a keyword of keepalived, or of another likely guess.
var replacements = map[string]string{
	"advert_int":                 "write advert_interval",
	"auth_pass":                  "write auth: {password_file: ...}",
	"authentication":             "write auth: {password_file: ...}",
	"device":                     "write interface",
	"garp_master_delay":          "write announce: {delay: ...} in the group",
	"garp_master_refresh":        "write announce: {refresh: ...} in the group",
	"garp_master_repeat":         "write announce: {repeat: ...} in the group",
	"lb_algo":                    "write scheduler",
	"lb_kind":                    "write forwarding: direct, nat or tunnel",
	"nopreempt":                  "remove it: a returning node never takes a group back by itself, unless preempt: true",
	"notify_backup":              "write hooks: {demote: ...}, which runs before the VIP is taken down",
	"notify_master":              "write hooks: {promote: ...}, which runs before the VIP is brought up",
	"state":                      "remove it: the holder is elected at run time",
	"track_interface":            "write checks: [{interface: {name: eth0}}] in the group",
	"track_script":               "write checks: [{script: {path: ...}}] in the group",
	"unicast_peer":               "write unicast: true; the peers are the group's other members",
	"v3_checksum_as_v2":          "write checksum: no-pseudo-header",
	"vip":                        "write addresses",
	"vips":                       "write addresses",
	"virtual_ipaddress":          "write addresses",
	"virtual_ipaddress_excluded": "put them in another instance of the group",
	"virtual_router_id":          "write vrid",
	"vrrp_instance":              "write instances in a group",
}

// plannedKeys are keys of future versions.
var plannedKeys = map[string]string{
	"watchdog": "watchdogs are not in this version",
	"metrics":  "metrics are not in this version",
	"api":      "a network API is not in this version",
}

// explainUnknownKey returns the message and the remedy for a key that its mapping does not have.
func explainUnknownKey(key string, here []string) (what, hint string) {
	what = "unknown key"
	if slices.Contains(here, key+"_file") {
		return explainInlineSecret(key, here)
	}
	if instead, ok := explainServiceKey(key, here); ok {
		return what, instead
	}
	if why, ok := plannedKeys[key]; ok {
		return why, "remove it"
	}
	if len(here) == 0 {
		return what, "this kind has no keys of its own; write them beside it: {tcp: {}, port: 80}"
	}
	if instead, ok := replacements[key]; ok {
		return what, instead
	}
	if near, ok := schema.Nearest(key, here); ok {
		return what, "did you mean " + near + "?"
	}
	if slices.Contains(here, "secret_files") {
		return what, fmt.Sprintf("if the agent has it, write options: {%s: ...}", key)
	}
	if path, ok := onlyPlace(key); ok {
		return what, "move it to " + path
	}
	return what, "remove it; known here: " + strings.Join(here, ", ")
}

// serviceGuesses has likely guesses in and around services. Each applies in the mapping that has
// the keys in beside. The first match wins. A row without guesses takes all but misspelt keys.
var serviceGuesses = []struct{ beside, guesses, hint string }{
	{"services", "resources units mounts mount agents", "write services: [{unit: nginx}], with one unit, mount or agent in each item"},
	{"restarts", "service systemd lsb", "write unit"},
	{"restarts", "ocf resource primitive", "write agent"},
	{"restarts", "filesystem Filesystem fs", "write mount"},
	{"restarts", "addresses address vip", "write - addresses, without a colon; the addresses themselves stand under instances"},
	{"restarts", "name", "write unit: NAME, or agent: {name: NAME}"},
	{"restarts", "options params provider id device path type", "move it into the mapping of agent or mount"},
	{"restarts", "timeout", "write start_timeout or stop_timeout"},
	{"restarts", "migration-threshold", "write restarts"},
	{"restarts", "op monitor", "write interval, start_timeout or stop_timeout"},
	{"provider", "params parameters args", "write options"},
	{"provider", "type", "write name"},
	{"provider", "start_timeout stop_timeout interval restarts", "write the key beside agent, not inside it"},
	{"provider", "", "if the agent has this parameter, write it under options"},
	{"device type", "fstype fs", "write type"},
	{"device type", "directory dir mountpoint target where", "write path"},
	{"device type", "source src what", "write device"},
	{"device type", "opts", "write options"},
	{"device type", "start_timeout stop_timeout interval restarts", "write the key beside mount, not inside it"},
	{"device type", "", `a mount has device, path, type and options; several options need quotes: "noatime,nodev"`},
}

func explainServiceKey(key string, here []string) (hint string, ok bool) {
	lacks := func(k string) bool { return !slices.Contains(here, k) }
	for _, g := range serviceGuesses {
		if slices.ContainsFunc(strings.Fields(g.beside), lacks) {
			continue
		}
		if _, near := schema.Nearest(key, here); g.guesses == "" && !near || slices.Contains(strings.Fields(g.guesses), key) {
			return g.hint, true
		}
	}
	return "", false
}

// explainInlineSecret returns the message and the remedy for a secret that is written in the file.
func explainInlineSecret(key string, here []string) (what, hint string) {
	hint = fmt.Sprintf("put it in a file that only root can read, and name that with %s_file", key)
	if slices.Contains(here, key+"_env") {
		hint += fmt.Sprintf("; or in the environment, and name the variable with %s_env", key)
	}
	return "a secret does not belong in this file", hint
}

// everyKey caches the keys, because a file of the wrong kind has thousands of unknown ones.
var everyKey = sync.OnceValue(Keys)

// onlyPlace returns the path at which a key belongs, if there is exactly one. Keys of list items
// count only if no other key has the name.
func onlyPlace(key string) (string, bool) {
	var found, items []string
	for _, k := range everyKey() {
		switch {
		case !strings.HasSuffix(k.Path, "."+key) && k.Path != key:
		case strings.Contains(k.Path, "virtual_servers."), strings.Contains(k.Path, "services[]."), strings.HasPrefix(k.Path, "ipvs."): // These reuse common names.
		case strings.Contains(k.Path, "[]"):
			items = append(items, k.Path)
		default:
			found = append(found, k.Path)
		}
	}
	if len(found) == 0 {
		found = items
	}
	if len(found) != 1 {
		return "", false
	}
	return found[0], true
}
