// The checker tells whether a history is linearizable, with Porcupine.
//
//	checker HISTORY
//
// HISTORY has one operation per line, as JSON (../operations.ts). For each object, the checker prints
// `Ok|Illegal|Unknown MODEL KEY`. For an illegal one, it writes a picture to HISTORY.MODEL-KEY.html.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

// searchLimit is the time for one object. After it, the result is Unknown.
const searchLimit = 5 * time.Minute

type object struct{ Model, Key string }

type operation struct {
	object
	Kind   string
	Value  int64
	CallUs int64
	// ReturnUs is nil if there was no result. Such an operation may take effect at any later time.
	ReturnUs *int64
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: checker HISTORY")
	}
	for each, operations := range read(os.Args[1]) {
		model, isKnown := models[each.Model]
		if !isKnown {
			log.Fatalf("there is no model %q", each.Model)
		}
		history := historyOf(withoutUnseenWrites(operations))
		result := porcupine.CheckOperationsTimeout(model, history, searchLimit)
		if result == porcupine.Illegal {
			_, info := porcupine.CheckOperationsVerbose(model, history, searchLimit)
			must(porcupine.VisualizePath(model, info, fmt.Sprintf("%s.%s-%s.html", os.Args[1], each.Model, each.Key)))
		}
		fmt.Println(result, each.Model, each.Key)
	}
}

func read(path string) map[object][]operation {
	file, err := os.Open(path)
	must(err)
	defer file.Close()
	objects := map[object][]operation{}
	for lines := json.NewDecoder(file); lines.More(); {
		var op operation
		must(lines.Decode(&op))
		objects[op.object] = append(objects[op.object], op)
	}
	return objects
}

// withoutUnseenWrites drops the writes without a result whose value nobody has read. They fit at the end of
// every order, and each one would double the search.
func withoutUnseenWrites(operations []operation) []operation {
	seen := map[int64]bool{}
	for _, op := range operations {
		if op.Kind == "read" {
			seen[op.Value] = true
		}
	}
	var kept []operation
	for _, op := range operations {
		if op.Kind != "write" || op.ReturnUs != nil || seen[op.Value] {
			kept = append(kept, op)
		}
	}
	return kept
}

func historyOf(operations []operation) []porcupine.Operation {
	var history []porcupine.Operation
	for _, op := range operations {
		returned := int64(math.MaxInt64)
		if op.ReturnUs != nil {
			returned = *op.ReturnUs
		}
		history = append(history, porcupine.Operation{Input: op, Call: op.CallUs, Return: returned})
	}
	return history
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
