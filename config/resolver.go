package config

import (
	"errors"
	"os"
	"strings"

	"github.com/solevip/solevip/config/internal/files"
	"github.com/solevip/solevip/config/internal/program"
	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/internal/problem"
)

// maxPassword limits a password, in bytes, unless its protocol has a lower limit.
const maxPassword = 1024

// systemdDir exists while systemd runs the node (sd_booted(3)).
var systemdDir = "/run/systemd/system"

// resolver gives the sections access to what a configuration names outside itself: files,
// variables, programs and interfaces. It serves one node, or all nodes if o.Node is empty.
type resolver struct {
	rep      *report.Report
	o        Options         // Machine is zero unless Node is set
	severity report.Severity // of something that is missing or unusable on this node
	files    *files.Reader
	programs *program.Inspector
	// interfaces caches the results of Machine.Interface, which lists all interfaces on each call.
	interfaces map[string]error
}

func newResolver(rep *report.Report, o Options) *resolver {
	if o.Node == "" {
		o.Machine = Machine{}
	}
	severity := report.Error
	if o.Files == WarnFiles {
		severity = report.Warning
	}
	_, noSystemd := os.Stat(systemdDir)
	return &resolver{
		rep: rep, o: o, severity: severity, interfaces: map[string]error{},
		files: files.NewReader(rep, files.Options{
			Severity: severity, Protected: o.Machine.File,
			Kept: (*files.Contents)(o.Kept), Read: (*files.Contents)(o.Read),
		}),
		programs: program.NewInspector(rep, program.Options{
			Severity: severity, UserExists: o.Machine.User, Protected: o.Machine.Program,
			CanStart: o.CheckStart, MustStart: o.MustStart, Systemd: noSystemd == nil,
		}),
	}
}

// password reads the password_file or the password_env below a path. With neither it returns zero.
func (rs *resolver) password(path, file, env string, longest int) Secret {
	if file != "" {
		s, _ := rs.secretFile(path+".password_file", "the password", file, longest)
		return s
	}
	if env != "" {
		if text, ok := rs.files.Variable(path+".password_env", env); ok {
			return rs.secret(path+".password_env", "the password", text, longest)
		}
	}
	return Secret{}
}

// secretFile reads a secret of one line. It returns false if no file is named or it cannot be read.
func (rs *resolver) secretFile(path, name, file string, longest int) (Secret, bool) {
	b, ok := rs.files.Private(path, file)
	if !ok {
		return Secret{}, false
	}
	return rs.secret(path, name, strings.TrimRight(string(b), "\r\n"), longest), true
}

// secret validates and hides a text. Messages call it by name.
func (rs *resolver) secret(path, name, text string, longest int) Secret {
	rs.files.ValidateSecret(path, name, text, longest)
	return NewSecret(text)
}

// headers reads a headers file, and hides the values.
func (rs *resolver) headers(path, file string) (out []Header) {
	for _, h := range rs.files.Headers(path, file) {
		out = append(out, Header{Name: h.Name, Value: NewSecret(h.Value)})
	}
	return out
}

// script inspects the program of a check or a notification, whose keys are below a path.
func (rs *resolver) script(path, file string, args []string, user string) {
	rs.programs.Inspect(program.Invocation{Key: path + ".path", Path: file, Args: args, User: user, ShellFallback: true})
}

// requireInterface reports an interface that this node does not have.
func (rs *resolver) requireInterface(path, name string) {
	if at := path + "." + rs.o.Node; rs.rep.Has(at) {
		path = at
	}
	if rs.o.Machine.Interface == nil || name == "" || rs.rep.HasError(path) {
		return
	}
	if _, asked := rs.interfaces[name]; !asked {
		rs.interfaces[name] = rs.o.Machine.Interface(name)
	}
	rs.rep.Add(rs.severity, path, problem.InterfaceMissing, rs.interfaces[name])
}

// reportBuild reports the error, if any, from building the device, check or notifier at a path.
func reportBuild(rep *report.Report, path string, err error) {
	if err == nil {
		return
	}
	if at, ok := errors.AsType[KeyError](err); ok {
		path, err = path+"."+at.Key, at.Err
	}
	if p := problem.Of(err, problem.FileMistake); p.Advice() == "" {
		err = problem.Remedied(err, p.Code, "correct it")
	}
	rep.Add(report.Error, path, problem.FileMistake, err)
}
