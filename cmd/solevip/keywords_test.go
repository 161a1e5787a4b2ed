package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/reload"
	"github.com/solevip/solevip/cmd/solevip/internal/wire"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/fencing"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon/hook"
)

// keyWords are the names of all keys of the file, at any depth.
func keyWords() (all []string) {
	for _, k := range config.Keys() {
		all = append(all, strings.FieldsFunc(k.Path, func(r rune) bool { return r != '_' && (r < 'a' || r > 'z') && (r < '0' || r > '9') })...)
	}
	return slices.Compact(slices.Sorted(slices.Values(all)))
}

// treatment is what check says of a group that lacks something on this machine, and what the daemon
// makes of it at a start or a reload.
func treatment(t *testing.T, f app.Paths, group, node, lack string) string {
	t.Helper()
	text := fmt.Sprintf("cluster:\n  nodes: {%q: {}, lb2: {}}\ngroups:\n  %q:\n    protection: vrrp\n    instances:\n      - vrid: 51\n        addresses: [192.0.2.10/24]\n%s\n",
		node, group, strings.ReplaceAll(lack, "NODE", node))
	if err := os.WriteFile(f.Config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	c := newCheck()
	c.SetOut(&out)
	c.SetErr(&out)
	c.SetArgs([]string{"-c", f.Config, "--node", node, "--run-dir", f.RunDir})
	fmt.Fprintln(&out, "check:", c.ExecuteContext(t.Context()))

	source, err := reload.OpenSource(f)
	if err != nil {
		t.Fatal(err)
	}
	_, err = source.Configure(wire.ConfigOptions(t.Context(), node, fencing.NewAgents()), f)
	fmt.Fprintf(&out, "run: %v\nfault: %q\n", err, source.Excluded().Fault(group))
	// The empty hook fails at once, if it is tried.
	fmt.Fprintln(&out, "hook:", source.Excluded().RunHook(t.Context(), hook.Hook{}, "promote", hook.Facts{Group: group}))
	return strings.NewReplacer("promote of "+group+":", "promote of web:", "groups."+group+".", "groups.web.", ".interface."+node+":", ".interface.lb1:").Replace(out.String())
}

func TestANameThatIsAKeyWordChangesNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	f := app.Paths{Config: filepath.Join(dir, "solevip.yaml"), RunDir: filepath.Join(dir, "run"), StateDir: filepath.Join(dir, "state")}
	empty := filepath.Join(dir, "empty")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	words := keyWords()
	if !slices.Contains(words, "database") || !slices.Contains(words, "dsn_file") {
		t.Fatalf("the key words are %v", words)
	}
	for _, row := range []struct{ name, lack, want string }{
		{"an interface may come late", "        interface:\n          lb2: late0\n          \"NODE\":\n            late0", "check: <nil>\nrun: <nil>\nfault: \"\"\nhook: hook promote of web"},
		{"a missing hook stops the hooks", "        interface: late0\n    hooks: {promote: {path: /missing}, demote: {path: /missing}}", "hook: groups.web.hooks.promote.path: no such file"},
		{"an empty password keeps the group away", "        interface: late0\n        version: 2\n        auth: {password_file: " + empty + "}", "the password is empty; write it there, then: solevip reload\"\nhook: hook promote of web"},
	} {
		t.Run(row.name, func(t *testing.T) {
			want := treatment(t, f, "web", "lb1", row.lack)
			if !strings.Contains(want, row.want) {
				t.Fatalf("group web:\n%s", want)
			}
			for _, word := range words {
				if got := treatment(t, f, word, word, row.lack); got != want {
					t.Errorf("group and node %s:\n%s\nbut group web:\n%s", word, got, want)
				}
			}
		})
	}
}
