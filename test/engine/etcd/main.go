// Runs etcd's Raft engine for ../etcd-engine.ts: one call per line of standard input, and one result per
// line of standard output, both in JSON.
package main

import (
	"encoding/json"
	"io"
	"os"
)

type call struct {
	Node, Number int
	Name         string
	Entry        entry
	Nodes        members
	Options      options
}

func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	nodes := map[int]*node{}
	for {
		var c call
		err := input.Decode(&c)
		if err == io.EOF {
			return
		}
		must(err)
		var result any
		if c.Name == "start" {
			nodes[c.Node] = start(uint64(c.Node), c.Options)
		} else {
			result = nodes[c.Node].run(c)
		}
		must(output.Encode(result))
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
