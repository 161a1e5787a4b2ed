package agent

import (
	"regexp"
	"strings"
)

const secretWord = `(?i:pass|pw|secret|token|key|cred|cookie|auth|community)`

var (
	secretName = regexp.MustCompile(secretWord)
	// secretPart finds a secret in mount options, in a command line, or in a URL.
	secretPart = regexp.MustCompile(secretWord + `[\w-]*[=:\s]+(?:"([^"]*)"|'([^']*)'|([^\s,;&]+))|://[^/:\s]*:(\S+)@`)
)

// secretsIn lists what to hide in an agent's output. The meta-data marks no secrets, so names
// decide. Free text, such as a command line, is hidden too. Other paths and words stay: an error is
// of little use without the device that it is about.
func secretsIn(options map[string]string) (secrets []string) {
	for name, value := range options {
		if secretName.MatchString(name) || strings.ContainsAny(value, " \t\n=@") {
			secrets = append(secrets, value)
		}
		for _, found := range secretPart.FindAllStringSubmatch(value, -1) {
			secrets = append(secrets, found[1:]...)
		}
	}
	return secrets
}
