// Package rtnl imports a neighbour on its floor.
package rtnl

import (
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/vip/internal/nlraw"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
)
