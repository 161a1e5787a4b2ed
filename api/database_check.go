package api

import (
	"context"
	"errors"
	"net/http"
)

// DatabaseChecker is a [Node] that checks the requests of [DatabaseNodes] without carrying them out.
// The checks have paths of their own, so that no older daemon can mistake one for the request.
type DatabaseChecker interface {
	// CheckEntrust returns the error with which the request would be refused.
	CheckEntrust(ctx context.Context, r EntrustRequest) error
	// CheckRebuild returns the error with which the request would be refused before the transfer.
	CheckRebuild(ctx context.Context, r RebuildRequest) (RebuildCheck, error)
}

// RebuildCheck describes a rebuild that the daemon would start.
type RebuildCheck struct {
	DataDirectory string `json:"data_directory,omitempty"` // "" if unknown
	Command       string `json:"command,omitempty"`        // the rebuild_command; "" for a base backup
}

const (
	checkEntrustPath = "/v1/database/check-entrust"
	checkRebuildPath = "/v1/database/check-rebuild"
)

func databaseCheckRoutes(mux *http.ServeMux, n DatabaseChecker) {
	postRoute(mux, checkRebuildPath, n.CheckRebuild)
	postRoute(mux, checkEntrustPath, func(ctx context.Context, r EntrustRequest) (struct{}, error) {
		return struct{}{}, n.CheckEntrust(ctx, r)
	})
}

// CheckEntrust implements [DatabaseChecker]. An older daemon causes [errors.ErrUnsupported].
func (c *Client) CheckEntrust(ctx context.Context, r EntrustRequest) error {
	_, err := askOptional[struct{}](ctx, c, checkEntrustPath, r)
	return err
}

// CheckRebuild implements [DatabaseChecker]. An older daemon causes [errors.ErrUnsupported].
func (c *Client) CheckRebuild(ctx context.Context, r RebuildRequest) (RebuildCheck, error) {
	return askOptional[RebuildCheck](ctx, c, checkRebuildPath, r)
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
