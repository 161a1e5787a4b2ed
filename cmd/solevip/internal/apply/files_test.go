package apply

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/clusterdir"
	"github.com/solevip/solevip/cmd/solevip/internal/perm"
	"github.com/solevip/solevip/internal/problem"
)

// localShell runs the scripts on this machine, with a directory of its own in place of /etc/solevip.
type localShell struct{ dir, scratch string }

func (l localShell) Run(ctx context.Context, script string, input []byte) ([]byte, error) {
	c := exec.CommandContext(ctx, "sh", "-ec", strings.ReplaceAll(script, perm.ConfigDir, l.dir))
	c.Dir, c.Stdin, c.Env = l.dir, bytes.NewReader(input), append(os.Environ(), "scratch="+l.scratch, "LC_ALL=C")
	return c.Output()
}

func (localShell) Close() {}

const oddName = "-a 'b'/$(c)"

// stageChange prepares a change of one file, a new one, and a new program.
func stageChange(t *testing.T) (staged stagedFiles, run func(script string) string) {
	n := &node{shell: localShell{t.TempDir(), t.TempDir()}, wanted: map[string]clusterdir.File{
		"a": {Content: []byte("new\n")}, oddName: {Content: []byte("secret\n")},
		"hook": {Content: []byte("hook\n"), Executable: true},
	}}
	run = func(script string) string {
		out, err := n.run(t.Context(), script)
		if err != nil {
			return "failed"
		}
		return string(out)
	}
	run("echo old >a; chmod 640 a")
	err := n.readFiles(t.Context())
	if err == nil {
		staged, err = stage(t.Context(), n, compareFiles(n.wanted, n.present))
	}
	if err != nil {
		t.Fatal(err)
	}
	return staged, run
}

const listFiles = `find . -type f ! -name .ansible.json -printf '%P %m ' -exec cat {} \; | sort`

func TestPlacedFilesCanBeTakenBack(t *testing.T) {
	staged, run := stageChange(t)
	run(staged.draft())
	if got := run(listFiles); got != "a 640 old\n" {
		t.Errorf("a draft leaves %q", got)
	}
	run(staged.place(time.Time{}))
	want := oddName + " 600 secret\na 640 new\na.00010101-000000~ 640 old\nhook 755 hook\n"
	if got := run(listFiles); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	run("echo edited >hook; rm a.*~\n" + staged.restore())
	if got, want := run(listFiles+"; ls -A"), "a 640 old\nhook 755 edited\n-a 'b'\na\nhook\n"; got != want {
		t.Errorf("the way back leaves %q, want %q", got, want)
	}
}

func TestAnEditAfterTheSurveyIsKept(t *testing.T) {
	for edit, want := range map[string]string{
		"echo edited >a": "a 640 edited\n", "umask 077; echo mine >hook": "a 640 old\nhook 600 mine\n",
	} {
		staged, run := stageChange(t)
		run(edit)
		if result, got := run(staged.place(time.Time{})), run(listFiles); result != "failed" || got != want {
			t.Errorf("%s: the script prints %q, and leaves %q", edit, result, got)
		}
	}
}

func TestADraftFollowsNoLinkToRealFiles(t *testing.T) {
	staged, run := stageChange(t)
	folder := problem.Command("./" + path.Dir(oddName))
	run(`mkdir real; ln -s "$PWD/real" ` + folder)
	if result, got := run(staged.draft()), run("ls -A real"); result != "failed" || got != "" {
		t.Errorf("the script prints %q, and leaves %q", result, got)
	}
}
