package shell

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// commandStart matches the text before a command's name.
const commandStart = `(?:^|[\n;&|({!]|\b(?:if|then|elif|else|do|while|until)\s)\s*`

var (
	// bashSyntax matches what dash rejects or reads differently. One of its groups has the construct.
	bashSyntax = regexp.MustCompile(`(&>|<<<|\|&|[<>]\(|\$'|>& */|/dev/(?:tcp|udp)/|\{\d+\.\.\d+\}|\w+=\(|\bpipefail\b)` +
		`|(\$\{\w+(?:[/^,[]|:\d))|(\$\{?(?:RANDOM|PIPESTATUS|HOSTNAME|E?UID))\b|` +
		commandStart + `(?:(\[\[|\(\(|source|function|declare|let|shopt|echo -e)\s|(?:\[|test)\s[^\n;&|]*\s(==)\s)`)
	// anySyntax matches what only a shell understands.
	anySyntax = regexp.MustCompile("[|&;<>`]" + `|\$[({'?\w]|\s(~/|/\S*\*)|^(\(|\w+=|(!|\[\[|\.|source|exit|command)\s)`)
	// findsBash matches where a script runs itself with bash, or tests which shell runs it.
	findsBash = regexp.MustCompile(`\bbash\s[^\n;&|]*\$\{?0|\$\{?BASH(_VERSION)?\b`)
	// triesPipefail matches the ways to try that option without ending a shell that lacks it.
	triesPipefail = regexp.MustCompile(`(\(\s*set|\bcommand +set|\bgrep) [^\n;&|()]*pipefail[^\n;&|()]*(\)|2>|&&|\|\||;)`)

	// quotedPart matches one character in double quotes, or an expansion that works there.
	quotedPart  = regexp.MustCompile(`(?s)\\.|\$\([^()]*\)|\$\{[^{}]*\}|\$\w+|.`)
	commandFlag = regexp.MustCompile(`^-[a-z]*c[a-z]*$`)
)

// Needed reports whether a command line has syntax that only a shell understands.
func Needed(line string) bool { return anySyntax.MatchString(MaskQuoted(line)) }

// IsPOSIX reports whether a program is a shell that may lack bash's extensions.
func IsPOSIX(program string) bool {
	return slices.Contains([]string{"sh", "dash", "ash"}, path.Base(program))
}

// Inline finds a shell with the option -c in a command. It returns the indexes of the shell and of
// its script.
func Inline(words []string) (program, script int, ok bool) {
	program = len(words) - len(withoutPrefixes(words))
	script = program + 1 + slices.IndexFunc(words[program:], commandFlag.MatchString)
	return program, script, script > program && script < len(words) && IsShell(words[program])
}

// BashSyntax returns the first construct of a script that needs bash, and its line. It returns 0
// for the line if there is none, or if the script has made sure of its shell before.
func BashSyntax(script string) (construct string, line int) {
	code := MaskQuoted(script)
	if m := findsBash.FindStringIndex(code); m != nil {
		code = code[:m[0]]
	}
	if m := triesPipefail.FindStringIndex(code); m != nil {
		code = code[:m[0]] + strings.ReplaceAll(code[m[0]:], "pipefail", "%%%%%%%%")
	}
	for _, m := range bashSyntax.FindAllStringSubmatchIndex(code, -1) {
		group := 2 + slices.IndexFunc(m[2:], func(i int) bool { return i >= 0 })
		construct = code[m[group]:m[group+1]]
		if construct[0] != '$' || !strings.Contains(code, strings.TrimLeft(construct, "${")+"=") { // not the script's own variable
			return construct, 1 + strings.Count(script[:m[group]], "\n")
		}
	}
	return "", 0
}

// MaskQuoted replaces quoted text, comments and here-documents with as many percent signs.
func MaskQuoted(script string) string { return maskQuoted(script, 0) }

func maskQuoted(text string, depth int) string {
	mask := func(s string) string { return strings.Repeat("%", len(s)) }
	var out strings.Builder
	for s := new(scanner); text != ""; {
		part := text[:s.next(text)]
		text = text[len(part):]
		switch {
		case depth > deepest, part[0] == '\\':
			part = mask(part)
		case strings.HasPrefix(part, "$("):
			part = "$(" + maskQuoted(part[2:], depth+1)
		case part[0] == '`':
			part = "`" + maskQuoted(part[1:], depth+1)
		case part[0] == '"':
			part = quotedPart.ReplaceAllStringFunc(part, func(p string) string {
				if len(p) > 1 && p[0] == '$' {
					return maskQuoted(p, depth+1)
				}
				return mask(p)
			})
		case part[0] == '\n':
			part = mask(part[1:]) + "\n"
		case part[0] == '\'', part[0] == '#':
			part = part[:1] + mask(part[1:])
		}
		out.WriteString(part)
	}
	return out.String()
}
