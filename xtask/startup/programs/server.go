// An HTTP server on port 8000.
package main

import "net/http"

func main() {
	http.ListenAndServe(":8000", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Write([]byte("ok"))
	}))
}
