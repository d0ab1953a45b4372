// The Go program runs checks with the official Go client against the broker that NAMESRV_ADDR leads to.
//
//	interop [CHECK...]             checks of a broker with default settings. Default: all
//	interop features [CHECK...]    checks of delays, retries, transactions and filters
//	interop worker TOPIC GROUP     a consumer that will be killed
//	interop driven TOPIC GROUP quick|default    a producer and a consumer for the fault tests of Raft groups
package main

import (
	"os"
	"slices"
)

func main() {
	args := os.Args[1:]
	if len(args) == 3 && args[0] == "worker" {
		runWorker(args[1], args[2])
		return
	}
	if len(args) == 4 && args[0] == "driven" {
		runDriven(args[1], args[2], args[3] == "quick")
		return
	}
	checks := slices.Concat(
		sendChecks, bodyChecks, pushChecks, rebalanceChecks, pullChecks, adminChecks, restartChecks)
	if len(args) > 0 && args[0] == "features" {
		checks, args = featureChecks, args[1:]
	}
	if len(args) > 0 {
		checks = slices.DeleteFunc(checks, func(c check) bool { return !slices.Contains(args, c.name) })
	}
	runAll(checks)
}
