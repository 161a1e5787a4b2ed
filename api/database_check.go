package api

import (
	"context"
	"errors"
	"net/http"
)

// RebuildCheck describes a rebuild that the daemon would start.
type RebuildCheck struct {
	DataDirectory string `json:"data_directory,omitempty"` // "" if unknown
	Command       string `json:"command,omitempty"`        // the rebuild_command; "" for a base backup
}

// CheckEntrust implements [Requests]. An older daemon causes [errors.ErrUnsupported].
func (c *Client) CheckEntrust(ctx context.Context, r EntrustRequest) error {
	_, err := askOptional[struct{}](ctx, c, checkEntrustRoute.path, r)
	return err
}

// CheckRebuild implements [Requests]. An older daemon causes [errors.ErrUnsupported].
func (c *Client) CheckRebuild(ctx context.Context, r RebuildRequest) (RebuildCheck, error) {
	return askOptional[RebuildCheck](ctx, c, checkRebuildRoute.path, r)
}

// askOptional is [ask] for a path that older daemons don't have.
func askOptional[T any](ctx context.Context, c *Client, path string, in any) (none T, _ error) {
	ctx, cancel := c.attended(ctx)
	defer cancel()
	resp, err := c.do(ctx, http.MethodPost, path, in)
	if err != nil {
		return none, err
	}
	if resp.StatusCode == http.StatusNotFound {
		resp.Body.Close()
		return none, errors.ErrUnsupported
	}
	return decode[T](c, resp)
}
