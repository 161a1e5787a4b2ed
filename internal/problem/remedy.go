package problem

import "slices"

// Mistake is the error of a value that can't work, with what to write instead.
func Mistake(what, remedy string) error {
	return Problem{Code: FileMistake, What: what, Remedy: remedy}
}

// Remedied gives an error a code and a remedy, and keeps it as the cause. A remedy that it has
// already comes first.
func Remedied(cause error, code Code, remedy string) error {
	p := Of(cause, code)
	return remedied{Problem{Code: code, What: p.What, Remedy: join(p.Advice(), "; ", remedy)}, cause}
}

type remedied struct {
	Problem
	cause error
}

func (r remedied) Unwrap() []error { return []error{r.Problem, r.cause} }

// Fix is a command that corrects paths, such as chown. One call can serve many problems.
type Fix struct {
	// Instead is a remedy that is better than the command, where there is one.
	Instead string   `json:"instead,omitempty"`
	Program []string `json:"program"` // with the arguments that come before the paths
	Paths   []string `json:"paths"`
}

// Command is the line for a shell.
func (f Fix) Command() string { return Command(slices.Concat(f.Program, f.Paths)...) }

// Advice is the remedy with its command: "run chown root /etc/solevip".
func (f Fix) Advice() string { return join(f.Instead, ", or ", "run "+f.Command()) }

// Or returns the fix with one more remedy, which comes first.
func (f Fix) Or(better string) Fix {
	f.Instead = join(better, ", or ", f.Instead)
	return f
}

// Fixable is an error that a [Fix] corrects. [Of] finds its problem.
type Fixable struct {
	Code Code
	What string
	Fix  Fix
}

// OfPath is the error of one path, which a program corrects.
func OfPath(code Code, what, path string, program ...string) *Fixable {
	return &Fixable{code, what, Fix{Program: program, Paths: []string{path}}}
}

func (e *Fixable) Error() string { return e.Unwrap().Error() }

func (e *Fixable) Unwrap() error { return Problem{Code: e.Code, What: e.What, Remedy: e.Fix.Advice()} }
