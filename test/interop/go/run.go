package main

import (
	"bufio"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"time"
)

const (
	checkLimit = 240 * time.Second
	sideBySide = 6
)

// phase defines when a check runs.
type phase int

const (
	// together: in parallel with others. The check uses only its own topics and groups.
	together phase = iota
	// alone: after those checks, so that their load does not delay its responses.
	alone
	// restart: in two parts, with a clean restart of the broker in between.
	restart
	// kill: in two parts, with a kill -9 and a start of the broker in between.
	kill
)

// check is one test of the broker. The function that body passes to T.AfterRestart runs after the
// restart.
type check struct {
	name  string
	phase phase
	body  func(*T)
}

// running is a check in progress.
type running struct {
	check
	t     *T
	spent time.Duration
}

// runAll runs the checks phase by phase and reports each one once.
func runAll(checks []check) {
	names := make([]string, 0, len(checks))
	for _, c := range checks {
		names = append(names, c.name)
	}
	printLine("@plan " + strings.Join(names, " "))
	responses := bufio.NewScanner(os.Stdin)
	for _, p := range []phase{together, alone, restart, kill} {
		var ours []*running
		for _, c := range checks {
			if c.phase == p {
				ours = append(ours, &running{check: c, t: &T{check: c.name}})
			}
		}
		if len(ours) > 0 {
			runPhase(p, ours, responses)
		}
	}
}

func runPhase(p phase, checks []*running, responses *bufio.Scanner) {
	going := each(checks, func(r *running) { r.body(r.t) })
	if p == restart || p == kill {
		if err := requestRestart(p, responses); err != nil {
			for _, r := range going {
				r.failed(err)
			}
			return
		}
		going = each(going, func(r *running) { r.t.rest() })
	}
	for _, r := range going {
		printLine(fmt.Sprintf("@ok %s %d", r.name, r.spent.Milliseconds()))
		r.t.end()
	}
}

// requestRestart makes the runner of the suite (runner/program.mjs) stop or kill the broker and start it
// again.
func requestRestart(p phase, responses *bufio.Scanner) error {
	request := map[phase]string{restart: "@restart", kill: "@kill"}[p]
	printLine(request)
	if !responses.Scan() || responses.Text() != "@done" {
		return fmt.Errorf("the response to %s was: %s", request, responses.Text())
	}
	return nil
}

// each runs one step of every check, some of them in parallel. It reports those that failed and
// returns the others.
func each(checks []*running, step func(*running)) []*running {
	var (
		going []*running
		mutex sync.Mutex
		group sync.WaitGroup
	)
	places := make(chan struct{}, sideBySide)
	for _, r := range checks {
		places <- struct{}{}
		group.Add(1)
		go func() {
			defer group.Done()
			defer func() { <-places }()
			if err := r.take(step); err != nil {
				r.failed(err)
				return
			}
			mutex.Lock()
			defer mutex.Unlock()
			going = append(going, r)
		}()
	}
	group.Wait()
	return going
}

// take runs the step with a time limit.
func (r *running) take(step func(*running)) error {
	start := time.Now()
	defer func() { r.spent += time.Since(start) }()
	end := make(chan error, 1)
	go func() {
		defer func() {
			switch reason := recover().(type) {
			case nil:
				end <- nil
			case failure:
				end <- reason
			default:
				end <- fmt.Errorf("panic: %v\n%s", reason, debug.Stack())
			}
		}()
		step(r)
	}()
	select {
	case err := <-end:
		return err
	case <-time.After(checkLimit):
		return fmt.Errorf("not finished after %v", checkLimit)
	}
}

func (r *running) failed(err error) {
	printLine(fmt.Sprintf("@not-ok %s %s", r.name, strings.ReplaceAll(err.Error(), "\n", " | ")))
	r.t.end()
}

var printMutex sync.Mutex

func printLine(line string) {
	printMutex.Lock()
	defer printMutex.Unlock()
	fmt.Println(line)
}
