package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/test/kit/nspawn"
)

// systemdVerb is what a command does in a lab with systemd.
type systemdVerb func(c *cobra.Command, l *nspawn.Lab, args []string) error

var systemdVerbs = map[string]systemdVerb{
	"up": func(*cobra.Command, *nspawn.Lab, []string) error {
		return errors.New("there is a lab of that name: check it with `solevip-lab status`, or remove it with `solevip-lab down`")
	},
	"down":      func(_ *cobra.Command, l *nspawn.Lab, _ []string) error { return l.Down() },
	"power-off": func(_ *cobra.Command, l *nspawn.Lab, args []string) error { return l.PowerOff(args[0]) },
	"power-on":  systemdPowerOn,
	"status":    systemdStatus,
	"logs":      systemdLogs,
	"exec":      systemdExec,
	"cut":       systemdCut,
	"heal":      systemdHeal,
	"bmc":       systemdBMC,
	"kill":      onMachine("systemctl kill --kill-whom=main --signal=KILL solevip"),
	"freeze":    onMachine("systemctl kill --kill-whom=main --signal=STOP solevip"),
	"thaw":      onMachine("systemctl kill --kill-whom=main --signal=CONT solevip"),
	"stop":      onMachine("systemctl stop solevip"),
	"start":     onMachine("systemctl start solevip"),

	"switchover": onMachine("solevip switchover orders --to $(hostname)"),
}

func (p place) systemdDirectory() string {
	return cmp.Or(p.dir, filepath.Join(nspawn.DefaultRoot, p.name))
}

// routeToSystemd makes a command use its entry of systemdVerbs when the lab is one with systemd.
func routeToSystemd(p *place, c *cobra.Command) {
	otherwise := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		l, err := nspawn.Open(p.systemdDirectory())
		verb := systemdVerbs[c.Name()]
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return otherwise(c, args)
		case err != nil:
			return err
		case verb == nil:
			return fmt.Errorf("%s doesn't work in a lab with systemd", c.Name())
		}
		for _, name := range []string{"leftover", "one-way", "peers", "vrrp"} {
			if c.Flags().Changed(name) {
				return fmt.Errorf("--%s doesn't work in a lab with systemd", name)
			}
		}
		return verb(c, l, args)
	}
}

func onMachine(script string) systemdVerb {
	return func(c *cobra.Command, l *nspawn.Lab, args []string) error {
		_, err := l.Run(c.Context(), args[0], script)
		return err
	}
}

func systemdPowerOn(c *cobra.Command, l *nspawn.Lab, args []string) error {
	if err := l.PowerOn(args[0]); err != nil {
		return err
	}
	return l.AwaitBoot(c.Context(), args[0])
}

// systemdExec hands the command this program's input and output, and ends with its exit code.
func systemdExec(c *cobra.Command, l *nspawn.Lab, args []string) error {
	run, err := l.Command(c.Context(), args[0], args[1:]...)
	if err != nil {
		return err
	}
	run.Stdin, run.Stdout, run.Stderr = c.InOrStdin(), c.OutOrStdout(), c.ErrOrStderr()
	err = run.Run()
	if exit := new(exec.ExitError); errors.As(err, &exit) && exit.Exited() {
		return exitCode(exit.ExitCode())
	}
	return err
}

var errWholeCables = errors.New("a lab with systemd has one cable for each machine: name one machine")

func systemdCut(_ *cobra.Command, l *nspawn.Lab, args []string) error {
	if len(args) != 1 {
		return errWholeCables
	}
	return l.Unplug(args[0])
}

func systemdHeal(_ *cobra.Command, l *nspawn.Lab, args []string) (err error) {
	switch len(args) {
	case 0:
		for _, m := range l.Machines() {
			err = errors.Join(err, l.Plug(m.Name))
		}
		return err
	case 1:
		return l.Plug(args[0])
	}
	return errWholeCables
}

func systemdBMC(c *cobra.Command, l *nspawn.Lab, args []string) error {
	slow, err := c.Flags().GetDuration("by")
	if err != nil {
		return err
	}
	b, err := l.BMC(args[0])
	if err != nil {
		return err
	}
	return breakBMC(b, args[1], slow)
}

func systemdStatus(c *cobra.Command, l *nspawn.Lab, _ []string) error {
	out := c.OutOrStdout()
	for _, m := range l.Machines() {
		state := "power off"
		if l.Powered(m.Name) {
			state = "power on"
		}
		if !l.Plugged(m.Name) {
			state += ", cable out"
		}
		fmt.Fprintf(out, "%s  %s\n", m.Name, state)
		if !l.Powered(m.Name) || m.Name == nspawn.Client {
			continue
		}
		ctx, cancel := context.WithTimeout(c.Context(), 10*time.Second)
		said, err := l.Run(ctx, m.Name, "solevip status")
		cancel()
		if said == "" && err != nil {
			said = err.Error()
		}
		fmt.Fprintf(out, "    %s\n\n", strings.ReplaceAll(said, "\n", "\n    "))
	}
	return nil
}

// systemdLogs merges the journals by the time that each entry begins with.
func systemdLogs(c *cobra.Command, l *nspawn.Lab, _ []string) error {
	last, err := c.Flags().GetDuration("last")
	if err != nil {
		return err
	}
	since := fmt.Sprintf("--since=@%d", time.Now().Add(-last).Unix())
	var entries []string
	for _, m := range l.Machines() {
		journal, err := l.Journal(c.Context(), m.Name, since, "--unit=solevip", "--unit=solevip-arbiter", "--unit=mariadb", "--unit=mysql", "--unit=postgresql@15-main")
		if err != nil {
			return err
		}
		for line := range strings.Lines(journal) {
			if strings.HasPrefix(line, " ") && len(entries) > 0 {
				entries[len(entries)-1] += line
			} else {
				entries = append(entries, line)
			}
		}
	}
	slices.Sort(entries)
	_, err = fmt.Fprint(c.OutOrStdout(), strings.Join(entries, ""))
	return err
}
