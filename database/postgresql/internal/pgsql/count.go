package pgsql

import "sync"

// LoginCount counts one process's logins at the local server, by database. The zero value is ready.
type LoginCount struct {
	mu     sync.Mutex
	counts map[string]int64
}

// In returns the number of logins to a database.
func (c *LoginCount) In(database string) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.counts[database]
}

func (c *LoginCount) add(database string) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.counts == nil {
		c.counts = map[string]int64{}
	}
	c.counts[database]++
}
