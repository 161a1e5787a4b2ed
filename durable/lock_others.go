//go:build !unix

package durable

import "os"

const asItIs = 0

func lock(*os.File) {}
