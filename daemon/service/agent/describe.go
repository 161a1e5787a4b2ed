package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"time"

	"github.com/solevip/solevip/internal/host/input"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/service"
)

const (
	// defaultTimeout is for an action whose meta-data advises none.
	defaultTimeout  = 90 * time.Second
	metaDataTimeout = 30 * time.Second
)

// Description is what an agent says of itself.
type Description struct {
	// Start, Stop and Monitor are the time-outs that it advises, or else 90 seconds.
	Start, Stop, Monitor time.Duration

	promotes   bool
	parameters map[string]parameter
	reads      []string // options that its source names, whether the meta-data has them or not
	tools      []string // Pacemaker's programs that its source names
}

// Describe reads an agent's meta-data. The agent does not get its options for that.
func Describe(ctx context.Context, a service.Agent) (Description, error) {
	return new(describer).describe(ctx, a)
}

// describer keeps one agent's description until its file changes.
type describer struct {
	file os.FileInfo
	kept Description
}

func (d *describer) describe(ctx context.Context, a service.Agent) (Description, error) {
	path, err := locate(a)
	if err != nil {
		return Description{}, err
	}
	file, err := os.Stat(path)
	if err != nil {
		return Description{}, err
	}
	if os.SameFile(file, d.file) && file.ModTime().Equal(d.file.ModTime()) && file.Size() == d.file.Size() {
		return d.kept, nil
	}
	found, err := readMetaData(ctx, path, a)
	if err != nil {
		return Description{}, err
	}
	source, _ := input.Read(path, metaDataLimit) // the meta-data is enough to work with
	code := commentLine.ReplaceAllString(string(source), "")
	found.reads, found.tools = named(optionVariable, code), named(pacemakerTool, code)
	d.file, d.kept = file, found
	return found, nil
}

func readMetaData(ctx context.Context, path string, a service.Agent) (found Description, err error) {
	subject := fmt.Sprintf("agent %q meta-data", path)
	if hanging := proc.Stuck(subject); hanging != nil {
		return found, fmt.Errorf("meta-data of %s: %w", a.Type, hanging)
	}
	text := &tail{limit: metaDataLimit}
	res, err := proc.Run(proc.For(ctx, subject), proc.Command{
		Path: path, Args: []string{"meta-data"}, Env: baseEnvironment(a, a.Type),
		Stdout: text, Timeout: metaDataTimeout, Quiet: true,
	})
	if err != nil {
		return found, fmt.Errorf("meta-data of %s: %w", a.Type, err)
	}
	if found, err = parseMetaData(text.String()); err == nil {
		return found, nil
	}
	if res.Code != 0 {
		err = errors.New(answer{code: exitCode(res.Code), output: string(res.Output)}.why())
	}
	what := fmt.Sprintf("the meta-data of %s can't be read: %s", a.Type, oneLine(err.Error()))
	broken := refusal("name", what, fmt.Sprintf("try OCF_ROOT=%s %s meta-data", root(), path))
	broken.Missing = res.Code != 0 // as a rule, it lacks a library
	return found, unusable(broken)
}

var (
	commentLine    = regexp.MustCompile(`(?m)^[ \t]*#.*`)
	optionVariable = regexp.MustCompile(`OCF_RESKEY_(\w+)`)
	pacemakerTool  = regexp.MustCompile(`\b(crm_(?:attribute|failcount|master|mon|node|resource|simulate|standby|ticket)|crmadmin|attrd_updater|cibadmin|stonith_admin)(?:_no_validation)?\b`)
)

// named lists what a pattern's group matches, each once.
func named(pattern *regexp.Regexp, text string) (names []string) {
	for _, found := range pattern.FindAllStringSubmatch(text, -1) {
		names = append(names, found[1])
	}
	slices.Sort(names)
	return slices.Compact(names)
}
