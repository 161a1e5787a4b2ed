package api

import (
	"net/http"
	"time"
)

// SetPatience is how long the client waits for a status.
func (c *Client) SetPatience(d time.Duration) { c.patience = d }

// SetTransport replaces the control socket.
func (c *Client) SetTransport(t http.RoundTripper) { c.http.Transport = t }
