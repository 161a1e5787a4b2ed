package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/doctor"
	"github.com/solevip/solevip/internal/printable"
)

const doctorUsage = `doctor checks whether this node is ready to hold an address: configuration, daemon, peers,
certificates, fence devices, interfaces, kernel, other address managers, firewall, disk, clock and
systemd unit. It prints a line for each, with the remedy. It changes nothing, and also works while
the daemon is stopped. It tests the firewall with real packets, which the other daemons answer.

  solevip doctor
  solevip doctor -c /etc/solevip/solevip.yaml --node db1 -o json

Exit codes: 0 no problem (warnings aside), 1 some problem, 3 wrong usage.`

func newDoctor() *cobra.Command {
	c := &cobra.Command{Use: "doctor", Short: "find problems on this node, and say how to fix them", Long: doctorUsage, Args: exactly()}
	var f runFlags
	f.add(c)
	var output string
	addOutputFlag(c, &output)
	c.RunE = func(c *cobra.Command, _ []string) error {
		node, err := nodeName(f.node)
		if err != nil {
			return err
		}
		found := examine(c.Context(), f, node)
		problems := 0
		for _, x := range found {
			if x.Level == doctor.Problem {
				problems++
			}
		}
		if output == "json" {
			err = printJSON(c.OutOrStdout(), map[string]any{"node": node, "ok": problems == 0, "findings": found})
		} else {
			err = printFindings(c, found, problems)
		}
		if problems > 0 {
			err = errors.Join(err, exit(exitFailed))
		}
		return err
	}
	return c
}

func printFindings(c *cobra.Command, found []doctor.Finding, problems int) error {
	var rows [][]string
	levels := map[doctor.Level]int{}
	for _, x := range found {
		levels[x.Level]++
		rows = append(rows, []string{string(x.Level), x.About, x.Text()})
	}
	if err := table(c.OutOrStdout(), printable.Copy(rows)...); err != nil {
		return err
	}
	sum := count(problems, "problem") + ", " + count(levels[doctor.Warning], "warning")
	if n := levels[doctor.Unknown]; n > 0 {
		sum += fmt.Sprintf(", %d not checked", n)
	}
	_, err := fmt.Fprintln(c.ErrOrStderr(), sum)
	return err
}

// fileFindings are what is wrong with the file, and what is doubtful.
func fileFindings(path, node string, conf config.Config, err error) []doctor.Finding {
	var out []doctor.Finding
	add := func(level doctor.Level, p config.Problem) {
		remedy := p.Hint
		p.Hint = ""
		out = append(out, doctor.Finding{Level: level, About: "file", What: p.String(), Remedy: remedy})
	}
	mistakes, bad := errors.AsType[config.Errors](err)
	switch {
	case bad:
		for _, p := range mistakes {
			add(doctor.Problem, p)
		}
	case err != nil:
		return []doctor.Finding{{Level: doctor.Problem, About: "file", What: err.Error(), Remedy: "name it with -c"}}
	default:
		out = append(out, doctor.Finding{Level: doctor.OK, About: "file", What: fmt.Sprintf("%s is valid for %s: %s, %s",
			path, node, count(len(conf.Cluster.Nodes), "node"), count(len(conf.Groups), "group"))})
	}
	for _, p := range conf.Warnings {
		add(doctor.Warning, p)
	}
	return out
}

// changedSince says that the file is newer than the daemon's control socket, hence than what the daemon has read.
func changedSince(file, socket string) bool {
	read, err := os.Stat(file)
	began, errSocket := os.Stat(socket)
	return err == nil && errSocket == nil && read.ModTime().After(began.ModTime())
}
