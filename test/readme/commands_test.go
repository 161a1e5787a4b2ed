package readme

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	codeBlock    = regexp.MustCompile("(?ms)^ *```(?:sh)?\n(.*?)^ *```|^ *```[a-z]+\n.*?^ *```")
	quoted       = regexp.MustCompile("`[^`]+`")
	commandLine  = regexp.MustCompile(`^(?:ssh (?:-t )?\S+ )?(?:/usr/sbin/)?(solevip [a-z].*)`)
	requiredFlag = regexp.MustCompile(`(?m)^ +(--[a-z-]+) .*\(required\)$`)
)

// TestCommandsExist runs every solevip command that the documents show with --help, so that an
// unknown verb or flag fails. A command that is shown with arguments must have its required flags.
func TestCommandsExist(t *testing.T) {
	bin := filepath.Join(t.TempDir(), "solevip")
	if out, err := exec.Command("go", "build", "-o", bin, root+"/cmd/solevip").CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	shown := map[string]string{} // a document for each command
	for name, text := range documents(t) {
		for _, line := range commands(text) {
			shown[line] = name
		}
	}
	if len(shown) < 100 {
		t.Errorf("only %d commands were found in the documents: the test looks in the wrong place", len(shown))
	}
	for line, name := range shown {
		args := words(line)
		if dash := slices.Index(args, "--"); dash >= 0 { // what follows is another program, which must not run
			args = args[:dash]
		}
		// A sentence may end with a flag that needs a value, which then takes the first --help.
		out, err := exec.Command(bin, append(args[1:], "--help", "--help")...).CombinedOutput()
		_, usage, _ := strings.Cut(string(out), "Usage:")
		if err != nil || !strings.Contains(string(out), "solevip "+args[1]) {
			t.Errorf("%s: %s: %v\n%s", name, line, err, out)
			continue
		}
		if strings.Contains(usage, line+" ") || slices.Contains(args, "--dry-run") || slices.Contains(args, "--help") {
			continue // the text only names the command, or the command changes nothing
		}
		for _, flag := range requiredFlag.FindAllStringSubmatch(usage, -1) {
			if !slices.Contains(args, flag[1]) {
				t.Errorf("%s: %s lacks %s", name, line, flag[1])
			}
		}
	}
}

// commands returns the solevip commands in a document's code blocks and sentences.
func commands(text string) []string {
	var lines, found []string
	for _, block := range codeBlock.FindAllStringSubmatch(text, -1) {
		lines = append(lines, strings.Split(strings.ReplaceAll(block[1], "\\\n", ""), "\n")...)
	}
	for _, span := range quoted.FindAllString(codeBlock.ReplaceAllString(text, ""), -1) {
		lines = append(lines, strings.Trim(span, "`"))
	}
	for _, line := range lines {
		line, _, _ = strings.Cut(line, "#")
		if m := commandLine.FindStringSubmatch(strings.Join(strings.Fields(line), " ")); m != nil {
			found = append(found, m[1])
		}
	}
	return found
}

// words splits a command line at spaces outside quotes, up to a pipe or the next command.
func words(line string) []string {
	var out []string
	for _, m := range regexp.MustCompile(`"([^"]*)"|'([^']*)'|(\S+)`).FindAllStringSubmatch(line, -1) {
		if m[0] == "|" || m[0] == "&&" || m[0] == "||" {
			break
		}
		out = append(out, m[1]+m[2]+m[3])
	}
	return out
}
