package relaysync

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/internal/host/proc"
)

// Configured is the value that a server's option files and command line give the variable, as SQL.
// sections are the arguments with which my_print_defaults prints the server's.
func Configured(ctx context.Context, process int, sections ...string) (string, error) {
	options, err := OptionsOf(ctx, process, sections...)
	if err != nil {
		return "", err
	}
	return valueIn(options)
}

// OptionsOf lists the options that a server's files and command line would give its next start.
func OptionsOf(ctx context.Context, process int, sections ...string) ([]string, error) {
	given, err := proc.Read(process, procfs.Proc.CmdLine)
	if err != nil {
		return nil, err
	}
	program, err := exec.LookPath("my_print_defaults")
	if err != nil {
		return nil, err
	}
	uid, err := confine.UserOfProcess(process) // that user chooses the files
	if err != nil {
		return nil, err
	}
	as, err := confine.RunnerOf(uid)
	if err != nil {
		return nil, err
	}
	files := slices.DeleteFunc(slices.Clone(given), func(option string) bool {
		return !strings.HasPrefix(option, "--defaults-") && option != "--no-defaults"
	})
	r, err := proc.Run(ctx, proc.Command{Path: program, Args: append(files, sections...), Env: proc.Env(), User: as,
		Timeout: 5 * time.Second, Quiet: true})
	if err != nil {
		return nil, err
	}
	if r.Code != 0 { // its output may hold passwords
		return nil, fmt.Errorf("my_print_defaults ended with status %d", r.Code)
	}
	return append(strings.Split(string(r.Output), "\n"), given...), nil
}

// valueIn is the value of the last option that sets the variable.
func valueIn(options []string) (string, error) {
	for _, option := range slices.Backward(options) {
		name, value, _ := strings.Cut(strings.TrimPrefix(option, "--"), "=")
		if strings.TrimPrefix(strings.ReplaceAll(name, "-", "_"), "loose_") != Variable {
			continue
		}
		if _, err := strconv.ParseUint(value, 10, 32); err != nil {
			return "", fmt.Errorf("the server's own %s is not a plain number", Variable)
		}
		return value, nil
	}
	return "DEFAULT", nil
}

// oneStep is the longest time between two statements of one step of db init.
const oneStep = 10 * time.Second

// PersistedByInit reports whether MySQL's mysqld-auto.cnf has the value from db init. That persisted
// in one step: replica_net_timeout if needed, then the value, then the readOnlySettings. The times
// in the file tell this from an operator's SET PERSIST before or after.
func PersistedByInit(file []byte, readOnlySettings []string) bool {
	all := map[string]persisted{}
	collect(file, all, 3)
	own, first := all[Variable].at(), all["replica_net_timeout"].at()
	return all[Variable].Value == "1" && slices.ContainsFunc(readOnlySettings, func(name string) bool {
		last := all[name].at()
		beforeInit := own.Before(first) && first.Before(last)
		return own.Before(last) && last.Sub(own) < oneStep && !beforeInit
	})
}

type persisted struct {
	Value    string `json:"Value"`
	Metadata struct {
		Timestamp int64 `json:"Timestamp"`
	} `json:"Metadata"`
}

func (p persisted) at() time.Time { return time.UnixMicro(p.Metadata.Timestamp) }

// collect finds the variables in all sections, whose names and depth differ between versions.
func collect(text []byte, into map[string]persisted, depth int) {
	var section map[string]json.RawMessage
	if depth == 0 || json.Unmarshal(text, &section) != nil {
		return
	}
	for name, entry := range section {
		var p persisted
		if json.Unmarshal(entry, &p) == nil && p.Metadata.Timestamp != 0 {
			into[name] = p
		} else {
			collect(entry, into, depth-1)
		}
	}
}
