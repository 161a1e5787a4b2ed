package api

import (
	"context"
	"net/http"
)

// IsTooOld reports whether the daemon is of a release before 0.5.0. Its status can't show that,
// because a program that was built from source has no release number. So this asks for a route that
// came with 0.5.0, by a method that the route refuses.
func (c *Client) IsTooOld(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, c.patience)
	defer cancel()
	resp, err := c.do(ctx, http.MethodGet, drainRoute.path, nil)
	if err != nil {
		return false, err
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusNotFound, nil
}
