package mysqlbase

import (
	"context"
	"errors"
	"io/fs"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/relaysync"
	"github.com/solevip/solevip/database/internal/setup"
)

var (
	bindLine   = regexp.MustCompile(`(?m)^bind_address = (.*)$`) // as solevip writes it
	bindOption = regexp.MustCompile(`^--(?:loose[-_])?bind[-_]address=(.*)$`)
)

// Listening does the work of [database.Driver.Listening]. Path is solevip's option file, or "".
func (h *Host) Listening(ctx context.Context, path string) (database.Listening, error) {
	l := database.Listening{Name: "bind_address", Fixed: path == ""}
	const query = "SHOW GLOBAL VARIABLES WHERE variable_name IN ('bind_address', 'extra_port', 'skip_networking')"
	rows, err := h.rows(ctx, query)
	if err != nil {
		return l, err
	}
	for _, r := range rows {
		if r["variable_name"] == "bind_address" {
			l.Running = splitAddresses(r["value"])
		} else if r["value"] == "ON" {
			l.Disabled = r["variable_name"]
		} else if port, err := strconv.ParseUint(r["value"], 10, 16); err == nil {
			l.ExtraPort = uint16(port)
		}
	}
	written, found, err := writtenAddresses(path)
	if !found {
		l.Own = l.Running
		return l, err
	}
	options, err := relaysync.OptionsOf(ctx, h.lastMet().ID, h.kind.Sections...)
	if errors.Is(err, exec.ErrNotFound) {
		l.OwnUnknown, err = true, nil
	}
	l.Written, l.Own = splitAddresses(written), ownAddresses(options, written)
	return l, err
}

func writtenAddresses(path string) (value string, found bool, err error) {
	if path == "" {
		return "", false, nil
	}
	text, err := confine.ReadConfig(path)
	if match := bindLine.FindSubmatch(text); match != nil {
		return string(match[1]), true, nil
	} else if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return "", false, err
}

// ownAddresses returns the value that would be in force without solevip's line. The options don't
// name their files, but it makes no difference which of two equal ones is left out.
func ownAddresses(options []string, written string) []string {
	skipped := false
	for _, option := range slices.Backward(options) {
		switch match := bindOption.FindStringSubmatch(option); {
		case match == nil:
		case match[1] == written && !skipped:
			skipped = true
		default:
			return splitAddresses(match[1])
		}
	}
	return nil
}

func splitAddresses(value string) (all []string) {
	for address := range strings.SplitSeq(value, ",") {
		if address = strings.TrimSpace(address); address == "" {
			address = "*"
		}
		all = append(all, address)
	}
	return all
}

// WriteAddresses is the step that changes bind_address in solevip's option file. It reads the file
// when it runs, because an earlier step may rewrite it.
func WriteAddresses(path string, addresses []string) ([]database.Step, error) {
	value := strings.Join(addresses, ",")
	if written, found, err := writtenAddresses(path); !found || written == value {
		return nil, err
	}
	line := "bind_address = " + value
	return []database.Step{setup.Change("write "+line+" to "+path, func() error {
		text, err := confine.ReadConfig(path)
		if err != nil {
			return err
		}
		return setup.Put(path, bindLine.ReplaceAllLiteralString(string(text), line))
	}, path)}, nil
}
