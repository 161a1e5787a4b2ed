// Package mysqldelay keeps the delay of a MariaDB or MySQL replica. These servers store it with
// their source, so they lose it with a reset of replication, and with a rebuild.
//
// The package never changes a server. The driver asks for the delay when it sets a source.
package mysqldelay

import (
	"encoding/json"
	"strconv"
	"sync"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/local"
)

// Parse reads the column SQL_Delay of a replica's status.
func Parse(replica map[string]string) time.Duration {
	seconds, _ := strconv.Atoi(replica["sql_delay"]) // a server without a source has none
	return time.Duration(seconds) * time.Second
}

// Memory is the delay that an operator has set last. It is kept in a file beside the data.
type Memory struct {
	file local.Sidecar

	mu        sync.Mutex
	saved     note
	suspended bool
}

type note struct {
	Seconds int    `json:"seconds"`
	Copy    string `json:"copy"` // of the data that had this delay
}

// Open reads the delay of the server with a data directory.
func Open(data string) *Memory {
	m := &Memory{file: local.SidecarOf(data, "delay")}
	if text, err := m.file.Read(); err == nil && json.Unmarshal(text, &m.saved) != nil {
		m.saved = note{}
	}
	return m
}

// Record takes a complete check of the server. No delay counts as the operator's choice only on the
// copy that had one, and only while that has a source or is the primary.
func (m *Memory) Record(s dbstate.State) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	was := m.saved
	switch {
	case s.Copy == "" || m.suspended:
	case s.Delay > 0:
		m.saved = note{int(s.Delay / time.Second), s.Copy}
	case s.Copy == was.Copy && s.Source.IsValid(), s.Writable && (s.Copy == was.Copy || s.Waits):
		m.saved = note{}
	}
	switch m.saved {
	case was:
		return nil
	case note{}:
		return m.file.Remove()
	}
	text, _ := json.Marshal(m.saved) // a number and a string can't fail
	return m.file.Write(text)
}

// Wanted returns the delay in seconds that a replica must have, given its status and the ID of its
// data. The status is nil without a source.
func (m *Memory) Wanted(replica map[string]string, copyID string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch has := int(Parse(replica) / time.Second); {
	case m.suspended:
		return 0
	case has > 0 || replica["sql_delay"] != "" && copyID == m.saved.Copy:
		return has
	}
	return m.saved.Seconds
}

// IsLost reports whether a replica's source must be set again for its delay.
func (m *Memory) IsLost(replica map[string]string, copyID string) bool {
	return Parse(replica) == 0 && m.Wanted(replica, copyID) > 0
}

// Suspend lets a restored backup catch up completely, which alone proves it good.
func (m *Memory) Suspend() (resume func()) {
	set := func(suspended bool) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.suspended = suspended
	}
	set(true)
	return func() { set(false) }
}
