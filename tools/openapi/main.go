// Command openapi prints the OpenAPI document as nodes serve it, for tools that need it in one file.
package main

import (
	"log"
	"os"

	"github.com/keyraft/keyraft/docs"
)

func main() {
	document, err := docs.OpenAPI()
	if err != nil {
		log.Fatal(err)
	}
	if _, err := os.Stdout.Write(document); err != nil {
		log.Fatal(err)
	}
}
