package wire

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/database"
)

// contentsSource answers a peer that asks which databases a server here has.
func contentsSource(servers map[string]*daemon.Database) func(context.Context, string) (any, error) {
	return func(ctx context.Context, group string) (any, error) {
		if b, known := servers[group]; known {
			if server, can := b.Server.(database.Inspector); can {
				return server.Contents(ctx)
			}
		}
		return nil, fmt.Errorf("it has no database for group %s", group)
	}
}

// ContentsOf asks the daemon of another node which databases a group's server has.
func ContentsOf(ctx context.Context, conf config.Config, self, node, group string) (out []database.Content, err error) {
	peers, err := askerOf(conf, self)
	if err == nil {
		err = peers.GetContents(ctx, node, group, &out)
	}
	return out, err
}
