package agent

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/test/kit/tier"
)

// failedRun is one run of an agent whose tools or device fail, as testdata/failing.py reports it.
type failedRun struct {
	Agent, Failure, Action, Output string
	Late, Code, Asked              int // Late: so many answers came before it failed
}

// askNobody are agents that don't get as far as their device: the dummy has none, and that for ePowerSwitch needs Python 2.
var askNobody = map[string]bool{"fence_dummy": true, "fence_eps": true}

// TestNoFailureIsProof runs every agent of Debian that is taken, with tools, shells and servers that fail in ten ways. No agent that
// is believed may say off then, and to none that is doubted may it look as if it had switched off.
func TestNoFailureIsProof(t *testing.T) {
	tier.Long(t) // runs some sixty Python programs ten times
	installed(t)
	copies := map[string][]string{} // the names of each program: Debian has some of them several times
	var programs []string
	for name := range worths {
		path := filepath.Join("/usr/sbin", name)
		text, err := os.ReadFile(path)
		if err != nil {
			continue // newer than the package, or of another one
		}
		if copies[string(text)] == nil {
			programs = append(programs, path)
		}
		copies[string(text)] = append(copies[string(text)], name)
	}
	names := map[string][]string{}
	for _, all := range copies {
		for _, name := range all {
			names[name] = all
		}
	}
	asked, failures, guessed := map[string]int{}, map[string]bool{}, map[string]bool{}
	for _, r := range failing(t, programs) {
		asked[r.Agent] += r.Asked
		failures[r.Failure] = true
		res := proc.Result{Code: r.Code, Output: []byte(r.Output)}
		for _, name := range names[r.Agent] {
			d := &Device{agent: &Metadata{Name: name, worth: worthOf([]string{name}, name)}}
			power, _ := d.power(res)
			switch {
			case r.Action == "status" && power == fence.PowerOff && d.Guesses() == "":
				t.Errorf("%s, %s after %d answers: it says off, and is believed: %s", name, r.Failure, r.Late, r.Output)
			case r.Action == "status" && power == fence.PowerOff:
				guessed[name] = true
			case r.Action == "off" && d.accepted(res) == nil:
				t.Errorf("%s, %s after %d answers: it seems to have switched off: %s", name, r.Failure, r.Late, r.Output)
			}
		}
	}
	if len(failures) != 10 || !guessed["fence_virsh"] || !guessed["fence_apc_snmp"] {
		t.Errorf("failures %v, agents that said off %v", failures, guessed)
	}
	for _, path := range programs {
		if name := filepath.Base(path); (asked[name] == 0) != askNobody[name] {
			t.Errorf("%s asked its device %d times", name, asked[name])
		}
	}
}

// failing runs agents in two processes at once.
func failing(t *testing.T, programs []string) []failedRun {
	t.Helper()
	script, err := filepath.Abs("testdata/failing.py")
	if err != nil {
		t.Fatal(err)
	}
	half := len(programs) / 2
	var started []*exec.Cmd
	for _, part := range [][]string{programs[:half], programs[half:]} {
		c := exec.CommandContext(t.Context(), "/usr/bin/python3", append([]string{script}, part...)...)
		c.Env, c.Dir = proc.Env(), t.TempDir() // some keep a token in a file
		c.Stdout, c.Stderr = new(bytes.Buffer), new(bytes.Buffer)
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		started = append(started, c)
	}
	var all []failedRun
	for _, c := range started {
		if err := c.Wait(); err != nil {
			t.Fatalf("%v: %s", err, c.Stderr)
		}
		for dec := json.NewDecoder(c.Stdout.(*bytes.Buffer)); ; {
			var r failedRun
			if err := dec.Decode(&r); err == io.EOF {
				break
			} else if err != nil {
				t.Fatal(err)
			}
			all = append(all, r)
		}
	}
	return all
}
