package shell

import (
	"path"
	"regexp"
	"strings"
)

var (
	// tests matches the commands whose exit status is known to be a result.
	tests = regexp.MustCompile(`^([efz]?grep|test|\[\[?|cmp|diff|jq -e|nc|ncat|socat|curl|wget|ping|pidof|pgrep|` +
		`(killall|pkill|kill) -0|systemctl (-\S+ )*(is-active|status)) `)
	restarts     = regexp.MustCompile(`^(systemctl|service) .*\b(re)?start `)
	failingExit  = regexp.MustCompile(`^(exit [1-9$]|false )`)
	preparation  = regexp.MustCompile(`^(cd|source|\.|set|sleep|fi|done|esac|\}) `)
	inBackground = regexp.MustCompile(`[^&]&[\s)]*(#%*)?$`)
)

// CanFail reports whether a line's exit status is known to show the result of its check. A shell
// returns only the status of the last command, and of the last program in a pipeline.
func CanFail(line string) bool {
	all := commandsOf(line)
	var began, fails, exits bool
	for i, c := range all {
		words := withoutPrefixes(c.words)
		if len(words) == 0 || i+1 < len(all) && all[i+1].after == "|" {
			continue
		}
		text := path.Base(words[0]) + " " + strings.Join(words[1:], " ") + " "
		switch {
		case c.after == "|" && !tests.MatchString(text):
			return false
		case failingExit.MatchString(text):
			exits = true
		case preparation.MatchString(text) && (!began || len(words) == 1):
			continue
		case !began, tests.MatchString(text), c.after == "||" && restarts.MatchString(text) && !Start.By(words):
			fails = true
		case c.after != "&&":
			fails = false
		}
		began = true
	}
	return (fails || exits) && !inBackground.MatchString(MaskQuoted(line))
}
