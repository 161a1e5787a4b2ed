package config_test

import (
	"errors"
	"fmt"
	"log"

	"github.com/solevip/solevip/config"
)

// This example reads a configuration. [config.Load] does the same for a file.
func ExampleParse() {
	const text = `
cluster:
  name: shop
  nodes:
    web1: {address: 192.0.2.11}
    web2: {address: 192.0.2.12}
groups:
  web:
    protection: vrrp
    priority: {web1: 200, web2: 100}
    instances:
      - {interface: eth0, vrid: 50, addresses: [192.0.2.100/24]}
`
	// SkipFiles leaves secrets and hooks unread, so the result is the same on any computer.
	c, err := config.Parse("solevip.yaml", []byte(text), config.Options{Files: config.SkipFiles})
	if err != nil {
		log.Fatal(err)
	}
	for _, group := range c.Groups {
		fmt.Println("group:", group.Name)
		fmt.Println("members:", group.Members) // a default, like the interval
		for _, instance := range group.Instances {
			fmt.Println("address:", instance.Addresses[0].Prefix)
			fmt.Println("interval:", instance.AdvertInterval)
		}
	}

	// Output:
	// group: web
	// members: [web1 web2]
	// address: 192.0.2.100/24
	// interval: 1s
}

// This example lists the mistakes in a configuration, each with its place.
func ExampleErrors() {
	const text = `cluster:
  name: shop
  nodes:
    web1: {address: 192.0.2.11}
    web2: {address: 192.0.2.12}
groups:
  web:
    protection: vrpp
    instances:
      - {interface: eth0, vrid: 300, addresses: [192.0.2.100/24]}
`
	_, err := config.Parse("solevip.yaml", []byte(text), config.Options{Files: config.SkipFiles})
	if mistakes, ok := errors.AsType[config.Errors](err); ok {
		for _, m := range mistakes {
			fmt.Printf("%s:%d: %s: %s\n", m.File, m.Line, m.Key, m.What)
		}
	}

	// Output:
	// solevip.yaml:8: groups.web.protection: "vrpp" is not known here
	// solevip.yaml:10: groups.web.instances[0].vrid: 300 is not between 1 and 255
}
