package fault_test

import (
	"fmt"

	"github.com/stormwatch/stormwatch/harness/fault"
)

func ExampleParse() {
	f, err := fault.Parse("SlowDisk(alpha/leader, 250ms)")
	if err != nil {
		panic(err)
	}
	fmt.Println(f.Name(), f.Clusters(), f.Longest())
	// Output: SlowDisk [alpha] 250ms
}
