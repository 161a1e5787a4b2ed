package database

import "errors"

// Listening says where a server's settings make it listen. A list has addresses, host names, or "*".
type Listening struct {
	Name string // of the setting
	// Running is the value in force.
	Running []string
	// Written is the value in the file that solevip writes, or nil.
	Written []string
	// Own is the value that the other files and the command line give, or nil.
	Own []string
	// OwnUnknown says that those files can't be read on this machine. Own is nil then.
	OwnUnknown bool
	// Shared says that Written may be the operator's: both write that file, and solevip has not set
	// the server up yet.
	Shared bool
	// Fixed says that there is no file in which solevip could change the setting.
	Fixed bool
	// BindsAny says that the server can bind an address that the node lacks, without ip_nonlocal_bind.
	BindsAny bool
	// Disabled is the setting that keeps the server from listening on TCP at all, or "".
	Disabled string
	// ExtraPort is a second port to which the setting applies, or 0.
	ExtraPort uint16
}

// ErrNoList says that a server can't listen on some list of addresses.
var ErrNoList = errors.New("the server can't listen on a list of these addresses")
