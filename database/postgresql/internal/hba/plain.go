package hba

import (
	"regexp"
	"slices"
	"strings"
)

var tlsType = regexp.MustCompile(`^(\s*)"?host(no)?ssl"?`)

// DependsOnTLS reports whether a rule fits only connections with TLS, or only those without.
func (r Rule) DependsOnTLS() bool { return r.Type == "hostssl" || r.Type == "hostnossl" }

// IgnoreTLS rewrites some lines of a server that has had no TLS, counted from 1. Each client then
// meets the same rule as before, whether it uses TLS or not.
func IgnoreTLS(file string, numbers []int) (out string) {
	for i, line := range slices.Collect(strings.Lines(file)) {
		switch found := tlsType.FindStringSubmatch(line); {
		case found == nil || !slices.Contains(numbers, i+1):
			out += line
		case found[2] == "no":
			out += "# solevip turned ssl on, and changed hostnossl to host in the next rule\n" +
				found[1] + "host" + line[len(found[0]):]
		default: // a backslash continues a comment, too
			out += "# solevip turned ssl on, and disabled the next rule, which had no effect before\n#" + line
		}
	}
	return out
}

// RequiresTLS reports whether solevip's lines in a file admit members only with TLS.
func RequiresTLS(file string) bool { return strings.Contains(own.FindString(file), "\nhostssl ") }
