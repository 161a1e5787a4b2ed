// Package basebackup carries a copy of a PostgreSQL server: it reads a base backup from the server,
// unpacks a stream into an exchange, and makes a data directory of what a backup tool has left. It
// doesn't stop or start a server.
//
// A stream is a [Header] and one tar archive. With tablespaces, the header is followed by a name and
// an archive for each of them, and at last for the data directory, whose name is empty.
package basebackup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/local"
)

// Header comes before the copy.
type Header struct {
	// Version is that of the server that sends, without what comes after the first dot.
	Version string        `json:"Version"`
	Bytes   uint64        `json:"Bytes"` // about how large the data are
	Spaces  []local.Space `json:"Spaces,omitempty"`
}

// withSpaces ends the version in a stream with tablespaces. It is part of the stream's format.
const withSpaces = " with tablespaces"

var errNewSpace = errors.New("a tablespace was created just as the base backup began; try again")

// Layout is what the data need on a node's disks.
func (h Header) Layout() local.Layout {
	return local.Layout{Bytes: h.Bytes, Spaces: h.Spaces, Prefix: "PG_" + h.Version + "_"}
}

// Write begins a stream.
func (h Header) Write(to io.Writer) error {
	if len(h.Spaces) > 0 {
		h.Version += withSpaces
	}
	return json.NewEncoder(&local.Framed{To: to}).Encode(h)
}

// Fits fails unless the data are for the server of a directory.
func (h Header) Fits(data string) error {
	if version, err := local.OwnerOf(data).ReadFile(filepath.Join(data, "PG_VERSION")); err == nil && string(version) != h.Version+"\n" {
		return fmt.Errorf("the base backup is of PostgreSQL version %s, and this server is version %.20s",
			h.Version, strings.TrimSpace(string(version)))
	}
	return nil
}

// Unpack writes a stream to where the new data of an exchange wait.
func Unpack(ctx context.Context, swap local.Exchange, from io.Reader) error {
	var h Header
	if err := local.ReadHeader(from, &h); err != nil {
		return err
	}
	h.Version = strings.TrimSuffix(h.Version, withSpaces)
	if err := h.Fits(swap.Data); err != nil {
		return err
	}
	if err := swap.Prepare(h.Layout()); err != nil {
		return err
	}
	from = gauge.Reader(ctx, from, local.ReceivingBackup, h.Bytes)
	for len(h.Spaces) > 0 {
		var id string
		if err := local.ReadHeader(from, &id); err != nil {
			return err
		} else if id == "" {
			break
		}
		i := slices.IndexFunc(h.Spaces, func(s local.Space) bool { return s.ID == id })
		if i < 0 {
			return errNewSpace
		}
		if err := swap.UntarSpace(ctx, from, h.Spaces[i]); err != nil {
			return err
		}
	}
	return swap.Untar(ctx, from)
}
