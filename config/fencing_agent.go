package config

import (
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/schema"
	"github.com/solevip/solevip/config/internal/validate"
)

// Agent is one of ClusterLabs' fence agents. The agent's own metadata defines its options.
type Agent struct {
	Name    string            `mapstructure:"name" required:"true" hint:"write the agent's name, such as fence_apc_snmp, or its absolute path"`
	Options map[string]string `mapstructure:"options" entry:"OPTION" plain:"true" hint:"write options: {ip: 10.1.0.9, plug: 5}; see the agent's manual page"`
	// PasswordFile and PasswordEnv supply the option password. SecretFiles supplies other secret
	// options.
	PasswordFile string            `mapstructure:"password_file"`
	PasswordEnv  string            `mapstructure:"password_env"`
	SecretFiles  map[string]string `mapstructure:"secret_files" entry:"OPTION" hint:"write secret_files: {snmp_priv_passwd: /etc/solevip/pdu.priv}"`
	// Secrets has the contents of those files, by option.
	Secrets map[string]Secret `mapstructure:"-"`
	// MustStart means that the agent must be able to power the node on (then: on).
	MustStart bool `mapstructure:"-"`
	// Environment has variables for the agent. EnvironmentFiles names the files of secret
	// variables.
	Environment      map[string]string `mapstructure:"environment" entry:"VARIABLE" plain:"true" hint:"write environment: {HTTPS_PROXY: \"http://10.0.0.1:3128\"}"`
	EnvironmentFiles map[string]string `mapstructure:"environment_files" entry:"VARIABLE" hint:"write environment_files: {AWS_SECRET_ACCESS_KEY: /etc/solevip/aws.key}"`
	// Variables has the contents of those files, by variable.
	Variables map[string]Secret `mapstructure:"-"`
	// Timeout limits one run. If the file sets none, a run that switches power gets the time that
	// the agent asks for.
	Timeout     time.Duration `mapstructure:"timeout" computed:"30s, or the agent's own timeout if longer" range:"1s-10m"`
	ReadTimeout time.Duration `mapstructure:"-"` // of a run that only reads the power
}

// AgentProblem is something that a fence agent finds wrong. It has the fields of agent.Problem, and
// becomes a [Problem] at the option's place in the file.
type AgentProblem struct {
	// Option is empty for a problem with the agent itself, which may be missing on this node.
	Option string
	What   string
	Hint   string
	Doubt  bool // the problem is only a warning
	// Known lists the agent's options, if Option is not one of them.
	Known []string
}

const (
	agentTimeout      = 30 * time.Second
	agentLongest      = 10 * time.Minute // the upper limit of Agent.Timeout
	maxSecretVariable = 4096             // bytes
)

// setAgentTimeouts gives an agent the timeout from the file, or else the one that it asks for.
func setAgentTimeouts(a *Agent, ask func(Agent) time.Duration) {
	a.ReadTimeout = a.Timeout
	if a.Timeout > 0 {
		return
	}
	a.Timeout, a.ReadTimeout = agentTimeout, agentTimeout
	if ask != nil && a.Name != "" {
		a.Timeout = min(max(agentTimeout, ask(*a)), agentLongest)
	}
}

// secretOption matches the options that carry a secret, but not those that name a file with one.
var secretOption = regexp.MustCompile(`(?i)(passwd|password|secret_key|token|apikey|community|hexadecimal_kg)$`)

func validateAgent(rep *report.Report, seen *deviceOwners, node string, a *Agent, path string) {
	validatePassword(rep, path, false)
	validate.AbsolutePath(rep, path+".password_file", a.PasswordFile)
	if strings.Contains(a.Name, "/") {
		validate.AbsolutePath(rep, path+".name", a.Name)
	}
	key := []string{a.Name}
	for _, option := range slices.Sorted(maps.Keys(a.Options)) {
		key = append(key, option+"="+a.Options[option])
		if at := path + ".options." + option; secretOption.MatchString(option) {
			hint := fmt.Sprintf("put it in a file that only root can read, and name that with secret_files: {%s: ...}", option)
			if option == "password" || option == "passwd" {
				hint = "put it in a file that only root can read, and name that with password_file; or in the environment, and name the variable with password_env"
			}
			rep.Error(at, "a secret does not belong in this file", hint)
		}
	}
	for option, file := range a.SecretFiles {
		at := path + ".secret_files." + option
		validate.AbsolutePath(rep, at, file)
		if option == "password" && (a.PasswordFile != "" || a.PasswordEnv != "") {
			rep.Error(at, "there is a password_file or password_env, too", "keep one of them")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(a.Environment)) {
		key = append(key, "$"+name+"="+a.Environment[name])
	}
	validateEnvironment(rep, a, path)
	if a.Name != "" {
		seen.agents.add(rep, strings.Join(key, "\n"), node, path, "has the agent and the options of %s, too", "give each node its own plug or address")
	}
}

var (
	variableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)
	// secretVariable matches the variables that carry a secret, but not those that name a file with
	// one.
	secretVariable = regexp.MustCompile(`(?i)(passwd|password|secret|secret_access_key|token|api_?key)$`)
	// unsafeVariable matches the variables that change which program runs or what it loads: those
	// that sudo removes, and a few more. HOME is among them, because Python loads modules from it.
	unsafeVariable = regexp.MustCompile(`^(PATH|HOME|SHELL|IFS|ENV|FPATH|ZDOTDIR|PS4|LD_.*|DYLD_.*|_RLD.*|PYTHON.*|PERL.*|RUBY.*|NODE_.*|JAVA_TOOL_OPTIONS|` +
		`BASH.*|SHELLOPTS|GCONV_PATH|GLIBC_TUNABLES|OPENSSL_(CONF|ENGINES|MODULES)|SSH_ASKPASS.*|GIT_.*|EDITOR|VISUAL|PAGER)$`)
	// reservedVariable matches the locale, which solevip sets in order to parse an agent's output.
	reservedVariable = regexp.MustCompile(`^(LANG|LANGUAGE|LC_.*)$`)
)

// validateEnvironment validates an agent's variables. Its messages repeat no value, which may be a
// secret.
func validateEnvironment(rep *report.Report, a *Agent, path string) {
	for _, name := range slices.Sorted(maps.Keys(a.Environment)) {
		at := path + ".environment." + name
		validateVariable(rep, at, name)
		u, err := url.Parse(a.Environment[name])
		if secretVariable.MatchString(name) || err == nil && u.User != nil {
			rep.Error(at, "a secret does not belong in this file", fmt.Sprintf("put the value in a file that only root can read, and name that with environment_files: {%s: ...}", name))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(a.EnvironmentFiles)) {
		at := path + ".environment_files." + name
		validateVariable(rep, at, name)
		validate.AbsolutePath(rep, at, a.EnvironmentFiles[name])
		if _, twice := a.Environment[name]; twice {
			rep.Error(at, "is under environment, too", "keep one of them")
		}
	}
}

func validateVariable(rep *report.Report, path, name string) {
	switch {
	case !variableName.MatchString(name):
		rep.Error(path, fmt.Sprintf("%q is not the name of a variable", name), "write letters, digits and underscores")
	case unsafeVariable.MatchString(name):
		rep.Error(path, "may change which program runs", "remove it; name the agent by its absolute path, and credentials by a variable of their own, such as AWS_SHARED_CREDENTIALS_FILE")
	case reservedVariable.MatchString(name):
		rep.Error(path, "is reserved: solevip sets it for every agent", "remove it")
	}
}

// resolveAgent reads an agent's secrets, and then asks the agent to validate all its options.
func resolveAgent(rs *resolver, a *Agent, path string) {
	clean := rs.rep.Clean(path, func() { readAgentSecrets(rs, a, path) })
	if !clean || rs.o.CheckAgent == nil || a.Name == "" {
		return
	}
	for _, p := range rs.o.CheckAgent(*a) {
		at := path + ".options." + p.Option
		switch {
		case p.Option == "":
			at = path + ".name"
		case rs.rep.Has(path + ".secret_files." + p.Option):
			at = path + ".secret_files." + p.Option
		case p.Option == "password" && !rs.rep.Has(at):
			at = path + ".password_file"
		}
		if near, ok := schema.Nearest(p.Option, p.Known); ok {
			p.Hint = "did you mean " + near + "?"
		}
		switch {
		case p.Doubt:
			rs.rep.Warn(at, p.What, p.Hint)
		case p.Option == "":
			rs.rep.Unusable(rs.severity, at, p.What, p.Hint)
		default:
			rs.rep.Error(at, p.What, p.Hint)
		}
	}
}

func readAgentSecrets(rs *resolver, a *Agent, path string) {
	a.Secrets, a.Variables = map[string]Secret{}, map[string]Secret{}
	if a.PasswordFile != "" || a.PasswordEnv != "" {
		a.Secrets["password"] = rs.password(path, a.PasswordFile, a.PasswordEnv, maxPassword)
	}
	read := func(into map[string]Secret, from map[string]string, path string, longest int) {
		for _, name := range slices.Sorted(maps.Keys(from)) {
			if s, ok := rs.secretFile(path+"."+name, "the password", from[name], longest); ok {
				into[name] = s
			}
		}
	}
	read(a.Secrets, a.SecretFiles, path+".secret_files", maxPassword)
	read(a.Variables, a.EnvironmentFiles, path+".environment_files", maxSecretVariable)
}
