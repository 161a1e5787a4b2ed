package scaffold

import (
	"slices"
	"strings"
)

// kind is a type of fence device. Its first setting selects it, and has the kind's name as its flag.
type kind struct {
	name     string
	settings []setting
}

// setting is one flag of a kind of device, and the question that replaces it.
type setting struct {
	flag, text string
	key        string // below the device; "section.key" for a nested one
	form       form
	required   bool
	// offered reports whether an optional setting is worth a question. If nil, it is only a flag.
	offered func(*level) bool
}

// form says how an answer becomes part of the configuration.
type form int

const (
	formWord        form = iota // text that never contains ",NAME="
	formText                    // any text
	formBody                    // likewise, but double quotes around it are JSON
	formBMC                     // an IP address
	formMethod                  // of HTTP, in any letter case
	formArguments               // words, with quotes
	formOptions                 // NAME=VALUE,...
	formAuthority               // a file with certificates
	formPassword                // a file, or else a hidden question
	formHeaders                 // likewise
	formProgram                 // a file that is installed as an executable
	formFiles                   // files that are installed under their own names
	formSecretFiles             // NAME=FILE,...
)

func (f form) isSecret() bool { return f == formPassword || f == formHeaders }

func (f form) isList() bool { return f == formOptions || f == formFiles || f == formSecretFiles }

func always(*level) bool { return true }

var kinds = []kind{
	{"ipmi", append(bmcSettings("ipmi"),
		setting{flag: "ipmi-privilege", key: "privilege", text: "privilege of that user: operator (default) or administrator"},
	)},
	{"redfish", slices.Concat(bmcSettings("redfish"), trustSettings("redfish"), []setting{
		{flag: "redfish-system", key: "system", text: "each member's system ID, if one BMC has several, as HOSTNAME=ID,HOSTNAME=ID", offered: always},
	})},
	{"webhook", append([]setting{
		{flag: "webhook", key: "url", form: formText, text: "URL that switches the power, as HOSTNAME=URL,HOSTNAME=URL; {action} becomes off or on", required: true},
		{flag: "webhook-method", key: "method", form: formMethod, text: "other method than POST for that request", offered: always},
		{flag: "webhook-body", key: "body", form: formBody, text: `body of that request, such as {"power": "{action}"}`, offered: always},
		{flag: "webhook-status", key: "status.url", form: formText, text: "URL that reports the power state, as HOSTNAME=URL,HOSTNAME=URL", required: true},
		{flag: "webhook-status-method", key: "status.method", form: formMethod, text: "other method than GET for the status request", offered: always},
		{flag: "webhook-status-body", key: "status.body", form: formBody, text: "body of the status request", offered: func(l *level) bool { return strings.EqualFold(l.answer("webhook-status-method"), "POST") }},
		{flag: "webhook-status-off", key: "status.off", form: formText, text: "response that means off, such as power.state = off (JSON) or ~ ^off$ (text)", required: true},
		{flag: "webhook-status-on", key: "status.on", form: formText, text: "response that means on, if the device has an unusual word for it"},
		{flag: "webhook-headers-file", key: "headers_file", form: formHeaders, text: `file with headers, such as "Authorization: Bearer TOKEN"`},
	}, trustSettings("webhook")...)},
	{"script", []setting{
		{flag: "script", key: "path", form: formProgram, text: "fence script on this machine, to be copied to the members", required: true},
		{flag: "script-args", key: "args", form: formArguments, text: "arguments before off, on or status, as HOSTNAME=ARG ARG,HOSTNAME=ARG ARG", offered: always},
		{flag: "script-files", form: formFiles, text: "files to copy to /etc/solevip, where the script reads them, as FILE,FILE", offered: always},
		{flag: "script-timeout", key: "timeout", text: "other time limit than the default for one run, such as 30s", offered: always},
	}},
	{"agent", []setting{
		{flag: "agent", key: "name", text: "fence agent that is installed on the members, such as fence_apc", required: true},
		{flag: "agent-ip", key: "options.ip", text: "address of the agent's device", offered: always},
		{flag: "agent-plug", key: "options.plug", text: "each member's outlet or machine ID, as HOSTNAME=PLUG,HOSTNAME=PLUG", offered: always},
		{flag: "agent-user", key: "options.username", text: "user name on the device", offered: always},
		{flag: "agent-password-file", key: "password_file", form: formPassword, text: "file with that user's password"},
		{flag: "agent-options", key: "options", form: formOptions, text: "other options of the agent, as NAME=VALUE,NAME=VALUE", offered: always},
		{flag: "agent-secret-files", key: "secret_files", form: formSecretFiles, text: "other secret options, such as an SNMP community, as NAME=FILE,NAME=FILE", offered: always},
		{flag: "agent-environment", key: "environment", form: formOptions, text: "variables for the agent, as NAME=VALUE,NAME=VALUE"},
		{flag: "agent-files", form: formFiles, text: "files to copy to /etc/solevip, where the agent reads them, as FILE,FILE", offered: always},
	}},
}

func deviceFlags() (names []string) {
	for _, k := range kinds {
		for _, st := range k.settings {
			names = append(names, st.flag)
		}
	}
	return names
}

func bmcSettings(kind string) []setting {
	return []setting{
		{flag: kind, key: "address", form: formBMC, text: "each member's BMC, as HOSTNAME=IP,HOSTNAME=IP", required: true},
		{flag: kind + "-user", key: "username", text: "user name on the BMCs", required: true},
		{flag: kind + "-password-file", key: "password_file", form: formPassword, text: "file with the BMCs' password; {node} in its name stands for each member", required: true},
	}
}

func trustSettings(kind string) []setting {
	return []setting{
		{flag: kind + "-fingerprint", key: "fingerprint", text: "SHA-256 fingerprint of a self-signed certificate, or HOSTNAME=SHA256,HOSTNAME=SHA256", offered: (*level).usesSystemCAs},
		{flag: kind + "-ca", key: "ca_file", form: formAuthority, text: "file with the certificate of the device's authority", offered: (*level).usesSystemCAs},
		{flag: kind + "-server-name", key: "server_name", text: "name in the device's certificate, if that lacks the address", offered: func(l *level) bool { return l.answer(kind+"-ca") != "" }},
	}
}
