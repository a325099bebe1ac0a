// Two goroutines deadlock. A third keeps the runtime from detecting that.
package main

import (
	"sync"
	"time"
)

var first, second sync.Mutex

func lockBoth(one, other *sync.Mutex) {
	one.Lock()
	time.Sleep(time.Second)
	other.Lock()
}

func charge() { lockBoth(&first, &second) }

func refund() { lockBoth(&second, &first) }

func main() {
	go charge()
	go refund()
	time.Sleep(time.Hour)
}
