package etcd

import (
	"testing"

	"github.com/solevip/solevip/test/kit/formats"
)

func TestFormatsOfThePreviousRelease(t *testing.T) {
	formats.Check(t, map[string]any{
		"device-value":      new(deviceValue),
		"fence-value":       new(fenceValue),
		"group-value":       new(groupValue),
		"maintenance-value": new(maintenanceValue),
		"memory":            new(memory),
		"meta":              new(meta),
		"node-value":        new(nodeValue),
		"shared-value":      new(sharedValue),
		"text-value":        new(textValue),
	})
}
