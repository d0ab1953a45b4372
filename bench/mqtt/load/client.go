package main

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"log"
	"net"
	"syscall"
	"time"
)

const (
	connect, connack, publish, puback, subscribe, suback, disconnect = 0x10, 0x20, 0x30, 0x40, 0x82, 0x90, 0xe0

	keepAliveS          = 240
	ipBindAddressNoPort = 24
)

var payload = make([]byte, 256)

// A client sends its packets in one write, when it has to wait for the broker.
type client struct {
	net.Conn
	input      *bufio.Reader
	output     []byte
	lastID     uint16
	hasSession bool
}

func dial(index int, name string, bufferBytes int) (*client, error) {
	// the kernel searches long for a port if one address has most of them in use
	dialer := net.Dialer{KeepAlive: -1, LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, byte(1+index%16))}}
	dialer.Control = func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) {
			check(syscall.SetsockoptInt(int(fd), syscall.IPPROTO_IP, ipBindAddressNoPort, 1))
		})
	}
	socket, err := dialer.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", *port))
	if err != nil {
		return nil, err
	}
	if tlsConfig != nil {
		socket = tls.Client(socket, tlsConfig)
	}
	c := &client{Conn: socket}
	c.input = bufio.NewReaderSize(c, bufferBytes)
	flags, login := byte(2-2**qos), []byte{}
	if *user != "" {
		flags, login = flags|0xc0, text(*user)
	}
	c.send(connect, text("MQTT"), []byte{4, flags, 0, keepAliveS}, text(fmt.Sprintf("%s-%07d", name, index)), login, login)
	check(c.SetDeadline(time.Now().Add(keepAliveS * time.Second)))
	first, body, err := c.next()
	if err != nil || first != connack || body[1] != 0 {
		c.Close()
		return nil, fmt.Errorf("CONNECT got %x %x: %v", first, body, err)
	}
	c.hasSession = body[0] == 1
	return c, nil
}

func mustDial(index int, name string, bufferBytes int) *client {
	c, err := dial(index, name, bufferBytes)
	check(err)
	return c
}

func (c *client) Read(into []byte) (int, error) {
	if err := c.flush(); err != nil {
		return 0, err
	}
	return c.Conn.Read(into)
}

func (c *client) flush() (err error) {
	if len(c.output) > 0 {
		_, err = c.Write(c.output)
		c.output = c.output[:0]
	}
	return err
}

func (c *client) send(first byte, parts ...[]byte) {
	length := 0
	for _, part := range parts {
		length += len(part)
	}
	c.output = binary.AppendUvarint(append(c.output, first), uint64(length))
	for _, part := range parts {
		c.output = append(c.output, part...)
	}
}

// The body is valid until the next call.
func (c *client) next() (first byte, body []byte, err error) {
	if first, err = c.input.ReadByte(); err != nil {
		return
	}
	length, err := binary.ReadUvarint(c.input)
	if err != nil {
		return
	}
	if body, err = c.input.Peek(int(length)); err == nil {
		_, err = c.input.Discard(len(body))
	}
	return
}

func (c *client) expect(kind byte) []byte {
	first, body, err := c.next()
	check(err)
	if first&0xf0 != kind || (kind == publish && int(first>>1&3) != *qos) {
		log.Fatalf("expected packet %x, got %x", kind, first)
	}
	return body
}

func (c *client) subscribe(filter []byte) {
	c.send(subscribe, []byte{0, 1}, filter, []byte{byte(*qos)})
	if code := c.expect(suback)[2]; int(code) != *qos {
		log.Fatalf("SUBSCRIBE got %x", code)
	}
}

func (c *client) publish(topic []byte) {
	first := byte(publish | *qos<<1)
	if *retains {
		first |= 1
	}
	c.lastID = c.lastID%65535 + 1
	c.send(first, topic, []byte{byte(c.lastID >> 8), byte(c.lastID)}[:2**qos], payload)
}

func (c *client) awaitAcks(messages int) {
	check(c.flush())
	for range messages * *qos {
		c.expect(puback)
	}
}

func (c *client) receive() {
	body := c.expect(publish)
	if end := len(body) - len(payload); *qos == 1 {
		c.send(puback, body[end-2:end])
	}
}

func (c *client) leave() {
	c.send(disconnect)
	check(c.flush())
	check(c.Close())
}

func text(value string) []byte {
	return append([]byte{0, byte(len(value))}, value...)
}
