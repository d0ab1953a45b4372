package main

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// A window counts the calls that end while it is open.
type window struct {
	isStopped atomic.Bool
	// closed when --count messages are done
	counted chan struct{}

	lock      sync.Mutex
	isOpen    bool
	latencies []time.Duration
	result    figures
}

type figures struct {
	Messages int64 `json:"messages"`
	// also those before and after the window
	AllMessages  int64   `json:"allMessages"`
	Seconds      float64 `json:"seconds"`
	LoadCpuS     float64 `json:"loadCpuS"`
	P50Us        int64   `json:"p50Us"`
	P99Us        int64   `json:"p99Us"`
	Refused      int64   `json:"refused"`
	FirstRefusal string  `json:"firstRefusal"`
}

func newWindow() *window {
	return &window{counted: make(chan struct{})}
}

// Records a call that began at this time and has just ended.
func (w *window) record(began time.Time, messages int, err error) {
	w.lock.Lock()
	defer w.lock.Unlock()
	if err != nil {
		if w.isOpen {
			w.result.Refused++
		}
		if w.result.FirstRefusal == "" {
			w.result.FirstRefusal = err.Error()
		}
		return
	}
	before := w.result.AllMessages
	w.result.AllMessages += int64(messages)
	if before < *count && w.result.AllMessages >= *count {
		close(w.counted)
	}
	if w.isOpen && messages > 0 {
		w.result.Messages += int64(messages)
		w.latencies = append(w.latencies, time.Since(began))
	}
}

// Keeps the window open during the work.
func (w *window) measure(work func()) {
	w.lock.Lock()
	w.isOpen = true
	w.lock.Unlock()
	began, cpuBefore := time.Now(), cpuS()
	fmt.Println("begin")
	work()
	w.lock.Lock()
	defer w.lock.Unlock()
	w.isOpen = false
	w.result.Seconds, w.result.LoadCpuS = time.Since(began).Seconds(), cpuS()-cpuBefore
	fmt.Println("end")
}

// Repeats each step in a loop of its own, through the warm-up and the window.
func (w *window) repeat(steps []func()) {
	var running sync.WaitGroup
	for _, step := range steps {
		running.Add(1)
		go func() {
			defer running.Done()
			for !w.isStopped.Load() {
				step()
			}
		}()
	}
	w.pause(*warm)
	w.measure(func() { w.pause(*seconds) })
	running.Wait()
}

func (w *window) pause(seconds float64) {
	select {
	case <-time.After(time.Duration(seconds * float64(time.Second))):
	case <-w.counted:
	}
}

func (w *window) figures() figures {
	w.lock.Lock()
	defer w.lock.Unlock()
	if n := len(w.latencies); n > 0 {
		slices.Sort(w.latencies)
		w.result.P50Us, w.result.P99Us = w.latencies[n/2].Microseconds(), w.latencies[n*99/100].Microseconds()
	}
	return w.result
}

func cpuS() float64 {
	var usage syscall.Rusage
	must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}
