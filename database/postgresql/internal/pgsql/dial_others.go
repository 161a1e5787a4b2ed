//go:build !linux

package pgsql

import (
	"context"
	"errors"
	"net"
)

func dialAs(context.Context, int, string) (net.Conn, error) {
	return nil, errors.New("PostgreSQL is managed on Linux only")
}
