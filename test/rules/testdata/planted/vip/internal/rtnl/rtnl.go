// Package rtnl is as it should be.
package rtnl

import (
	"github.com/solevip/solevip/vip/internal/nlraw"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
)
