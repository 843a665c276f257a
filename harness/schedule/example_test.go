package schedule_test

import (
	"fmt"

	"github.com/stormwatch/stormwatch/harness/schedule"
)

func ExampleParse() {
	s, err := schedule.Parse("cluster alpha 3; 5s for 20s HangDisk(alpha/leader); 30s Compact(alpha)")
	if err != nil {
		panic(err)
	}
	for _, step := range s.Steps {
		fmt.Println(step.At, step.For, step.Action)
	}
	// Output:
	// 5s 20s HangDisk(alpha/leader)
	// 30s 0s Compact(alpha)
}
