package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/solevip/solevip/arbiter"
)

// ahead is what a release with the next ledger version changes: every renewal brings a word, which
// the ledger keeps.
var ahead = []struct{ file, was, is string }{
	{"arbiter/version.go", fmt.Sprint("const Version = ", arbiter.Version), fmt.Sprint("const Version = ", arbiter.Version+1)},
	{"arbiter/command.go", "type Renew struct {", "type Renew struct {\nWord string `json:\"word,omitempty\"`"},
	{"arbiter/record.go", "type Node struct {", "type Node struct {\nWord string `json:\"word,omitempty\"`"},
	{"arbiter/apply.go", "\tn.Renewals++\n\treturn r.withNode(c.Boot.Node, n), nil",
		"\tn.Renewals++\nif r.Version >= Version { n.Word = c.Word }\nreturn r.withNode(c.Boot.Node, n), nil"},
	{"arbiter/claim/session.go", "arbiter.Renew{Boot: s.self", "arbiter.Renew{Word: s.word(), Boot: s.self"},
	{"arbiter/claim/session.go", "// Tell says", "func (s *Session) word() string {\nif s.rec.Version >= arbiter.Version { return \"hello\" }\nreturn \"\"\n}\n\n// Tell says"},
}

// next builds the command as the next release may have it, to run beside this one: next DIR
// It sets OLD and NEW to the two versions of the ledger.
func next(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: next DIR")
	}
	ts.Setenv("OLD", fmt.Sprint(arbiter.Version))
	ts.Setenv("NEW", fmt.Sprint(arbiter.Version+1))
	root, err := filepath.Abs("../..")
	ts.Check(err)
	changed := map[string]string{}
	for _, a := range ahead {
		text, known := changed[a.file]
		if !known {
			b, err := os.ReadFile(filepath.Join(root, a.file))
			ts.Check(err)
			text = string(b)
		}
		if strings.Count(text, a.was) != 1 {
			ts.Fatalf("%s doesn't have this once any more: %s", a.file, a.was)
		}
		changed[a.file] = strings.Replace(text, a.was, a.is, 1)
	}
	dir := ts.MkAbs(args[0])
	ts.Check(os.MkdirAll(dir, 0o755))
	overlay := map[string]map[string]string{"Replace": {}}
	for file, text := range changed {
		at := filepath.Join(dir, strings.ReplaceAll(file, "/", "-"))
		ts.Check(os.WriteFile(at, []byte(text), 0o600))
		overlay["Replace"][filepath.Join(root, file)] = at
	}
	list, err := json.Marshal(overlay)
	ts.Check(err)
	ts.Check(os.WriteFile(filepath.Join(dir, "overlay.json"), list, 0o600))
	build := exec.Command("go", "build", "-overlay", filepath.Join(dir, "overlay.json"), "-o", filepath.Join(dir, "solevip"), ".")
	if out, err := build.CombinedOutput(); err != nil {
		ts.Fatalf("build the next release: %v\n%s", err, out)
	}
}
