package database

// Setting is a fact about a server that lives outside its data, so a copy doesn't bring it.
// Members send it to each other as JSON. Its value may be a secret.
type Setting struct {
	Name  string `json:"name"`
	Value string `json:"value,omitempty"` // in force now
	// At most one of Explicit and Default is set. Neither is if the value's origin is unknown.
	Explicit bool `json:"explicit,omitempty"`
	Default  bool `json:"default,omitempty"`
	// Pending says that the server's files have another value, Next, for its next start.
	Pending bool   `json:"pending,omitempty"`
	Next    string `json:"next,omitempty"`
	// Local says that the servers may differ in it. A parameter then has a value only while it is pending.
	Local bool `json:"local,omitempty"`
	// Rules are the content of a setting that is a file of rules, in order and without secrets.
	Rules []string `json:"rules,omitempty"`
	// Secrets are those that Rules leave out. They are compared, and never shown.
	Secrets []string `json:"secrets,omitempty"`
	// File is the text of that file. It may contain secrets, so it is never shown.
	File string `json:"file,omitempty"`
}

// Configured is the value that the server has after its next start.
func (s Setting) Configured() string {
	if s.Pending {
		return s.Next
	}
	return s.Value
}

// Adoption is how a server takes over settings of another one.
type Adoption struct {
	Steps []Step
	// Manual has, by the name of each setting that the steps leave out, what a person must do.
	// A step adds the settings that the server refuses.
	Manual map[string]string
}

// KeyLoad asks a server to use the files of a copy, now and after each start.
type KeyLoad struct {
	// Cert and Key are the paths that [logincheck.Facts.CopyPaths] has returned, or empty if the
	// certificate stays.
	Cert, Key string
	// Restart says that an RSA key pair has changed, which a server reads only at its start. A
	// writable server must refuse it.
	Restart bool
}
