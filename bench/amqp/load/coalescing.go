package main

import (
	"net"
	"runtime"
	"sync"
)

const flushBytes = 64 << 10

// coalescingConn joins writes. The client makes a system call for each message, which limits its rate.
type coalescingConn struct {
	net.Conn
	lock    sync.Mutex
	pending []byte
	wake    chan struct{}
}

func coalescing(conn net.Conn) net.Conn {
	joined := &coalescingConn{Conn: conn, wake: make(chan struct{}, 1)}
	go joined.flush()
	return joined
}

func (conn *coalescingConn) Write(bytes []byte) (int, error) {
	conn.lock.Lock()
	conn.pending = append(conn.pending, bytes...)
	isFull := len(conn.pending) > flushBytes
	conn.lock.Unlock()
	select {
	case conn.wake <- struct{}{}:
	default:
	}
	if isFull {
		runtime.Gosched()
	}
	return len(bytes), nil
}

func (conn *coalescingConn) flush() {
	var bytes []byte
	for range conn.wake {
		conn.lock.Lock()
		bytes, conn.pending = conn.pending, bytes[:0]
		conn.lock.Unlock()
		if _, err := conn.Conn.Write(bytes); err != nil {
			return // the client's reader reports the end of the connection
		}
	}
}
