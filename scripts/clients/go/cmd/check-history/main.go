// check-history checks the histories of one run, from `operate` and from the fault injector, for contradictions. It prints the
// outcome as JSON and fails when there is a finding.
package main

import (
	"encoding/json"
	"fmt"
	"os"

	"millrace/clients/history"
)

func main() {
	operations, err := history.ReadOperations(os.Args[1:])
	if err != nil {
		fmt.Fprintf(os.Stderr, "check-history: %v\n", err)
		os.Exit(2)
	}
	outcome := history.CheckOperations(operations)
	text, _ := json.Marshal(outcome)
	fmt.Println(string(text))
	if len(outcome.Findings) > 0 {
		os.Exit(1)
	}
}
