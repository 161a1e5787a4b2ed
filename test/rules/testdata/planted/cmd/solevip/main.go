// Command solevip may import every floor, but no test support.
package main

import (
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/test/kit/lab"
)
