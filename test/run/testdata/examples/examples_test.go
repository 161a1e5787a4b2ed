package examples

import "fmt"

func Example() {
	fmt.Println("right")
	// Output: right
}

func Example_wrong() {
	fmt.Println("wrong")
	// Output: right
}

func Example_onlyCompiled() { panic("it has no output, so it must not run") }
