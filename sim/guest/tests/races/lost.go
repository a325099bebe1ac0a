// Two goroutines, each of which reads a number, computes, and writes it back.
package main

import (
	"fmt"
	"os"
	"sync"
)

var total, noise int

func work(group *sync.WaitGroup) {
	for i := 0; i < 1000; i++ {
		seen := total
		for j := 0; j < 100; j++ {
			noise = j
		}
		total = seen + 1
	}
	group.Done()
}
func main() {
	var group sync.WaitGroup
	group.Add(2)
	go work(&group)
	go work(&group)
	group.Wait()
	fmt.Println("total", total)
	if total != 2000 {
		os.Exit(1)
	}
}
