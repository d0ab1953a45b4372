// Frames by hand, for what amqplib hides or would never send.
import { once } from 'node:events'
import { connect } from 'node:net'

const HEADER = Buffer.from('AMQP\0\0\x09\x01')

export function uint(bytes, value) {
  const buffer = Buffer.alloc(bytes)
  buffer.writeUIntBE(value, 0, bytes)
  return buffer
}

/** A string after its length, which has this many bytes. */
export function text(bytes, value) {
  return Buffer.concat([uint(bytes, value.length), Buffer.from(value)])
}

export function frame(type, channel, ...parts) {
  return Buffer.concat([uint(1, type), uint(2, channel), text(4, Buffer.concat(parts)), uint(1, 0xce)])
}

export function method(channel, classId, methodId, ...fields) {
  return frame(1, channel, uint(2, classId), uint(2, methodId), ...fields)
}

export class Wire {
  /** Bytes that `next` has not taken. */
  input = Buffer.alloc(0)

  constructor(port, header = HEADER) {
    this.socket = connect(port, '127.0.0.1').unref()
    this.socket.on('data', (bytes) => {
      this.input = Buffer.concat([this.input, bytes])
    })
    this.closed = new Promise((resolve) => this.socket.on('close', resolve).on('error', resolve))
    this.socket.write(header)
  }

  /** Sends frames, and returns the payload of the next frame. */
  async next(...frames) {
    this.socket.write(Buffer.concat(frames))
    while (this.input.length < 8 || this.input.length < 8 + this.input.readUInt32BE(3)) {
      if (this.socket.destroyed) throw new Error('the broker closed the socket without a frame')
      await Promise.race([once(this.socket, 'data'), this.closed])
    }
    const payload = this.input.subarray(7, 7 + this.input.readUInt32BE(3))
    this.input = this.input.subarray(8 + payload.length)
    return payload
  }

  /** Logs in, and opens channel 1. @returns what the broker has proposed */
  async open({ heartbeatS = 0 } = {}) {
    await this.next()
    const login = [text(4, ''), text(1, 'PLAIN'), text(4, '\0guest\0guest'), text(1, 'en_US')]
    const tune = await this.next(method(0, 10, 11, ...login))
    const tuneOk = method(0, 10, 31, uint(2, 10), uint(4, 8192), uint(2, heartbeatS))
    await this.next(tuneOk, method(0, 10, 40, text(1, '/'), uint(2, 0)))
    let reply = await this.next(method(1, 20, 10, text(1, '')))
    // a heartbeat can precede channel.open-ok
    while (reply.length === 0) reply = await this.next()
    return {
      channelMax: tune.readUInt16BE(4),
      frameMax: tune.readUInt32BE(6),
      heartbeatS: tune.readUInt16BE(10),
    }
  }
}
