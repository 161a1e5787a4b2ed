package api

// RebuildCheck describes a rebuild that the daemon would start.
type RebuildCheck struct {
	DataDirectory string `json:"data_directory,omitempty"` // "" if unknown
	Command       string `json:"command,omitempty"`        // the rebuild_command; "" for a base backup
}
