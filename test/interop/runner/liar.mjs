// A proxy between clients and target that introduces one error, to see which checks detect it. It
// supports JSON headers only: use it with the suites java4-json, java5-json, strict and go.
import { connect, createServer } from 'node:net'
import { freePorts } from '#ternmq/test/harness/free-ports.ts'
import { lies } from './lies.mjs'

/** Shorter waits: with an injected error most checks wait for nothing. */
const ARRIVE_SECONDS_MAX = 8

/** Returns the target with the proxy in front of it. Everything else stays the same. */
export async function lieAbout(target, lieName) {
  const ports = await freePorts()
  const [broker, namesrv] = [`127.0.0.1:${ports.broker}`, `127.0.0.1:${ports.namesrv}`]
  const lie = lies[lieName]
  // Routes must point to the proxy too. Both addresses have the same length.
  const redirect = (bytes) =>
    Buffer.from(bytes.toString('latin1').replaceAll(target.broker, broker), 'latin1')
  const servers = [
    await proxy(ports.broker, target.broker, lie, (bytes) => bytes),
    await proxy(ports.namesrv, target.namesrv, lie, redirect),
  ]
  const close = () => {
    for (const server of servers) server.close()
  }
  return {
    namesrv,
    broker,
    traits: { ...target.traits, arriveSecondsMax: ARRIVE_SECONDS_MAX },
    restart: () => target.restart({ forget: lie.forget }),
    killAndStart: () => target.killAndStart({ forget: lie.forget }),
    stop: () => target.stop().then(close),
    kill: () => target.kill().then(close),
  }
}

function proxy(port, upstream, lie, redirect) {
  const server = createServer((client) => {
    const requests = new Map()
    const server = connect({ host: '127.0.0.1', port: Number(upstream.split(':')[1]) })
    relay(client, server, (frame) => {
      requests.set(frame.header.opaque, frame.header)
      const response = lie.request?.(frame)
      if (response) client.write(encode({ header: { ...response, opaque: frame.header.opaque, flag: 1 } }))
      return response ? undefined : encode(frame)
    })
    relay(server, client, (frame) => {
      const isResponse = (frame.header.flag & 1) === 1
      const changed = isResponse
        ? lie.response?.(frame, requests.get(frame.header.opaque))
        : lie.push?.(frame)
      const delayMs = isResponse ? (lie.delayMs?.(requests.get(frame.header.opaque)) ?? 0) : 0
      if (changed === 'dropped') return undefined
      const bytes = redirect(encode(changed ?? frame))
      if (delayMs === 0) return bytes
      setTimeout(() => client.writable && client.write(bytes), delayMs)
      return undefined
    })
  })
  return new Promise((resolve) => server.listen({ host: '127.0.0.1', port }, () => resolve(server)))
}

/** Passes each frame of `from` to `change` and writes the result to `to`. */
function relay(from, to, change) {
  let input = Buffer.alloc(0)
  from.on('data', (bytes) => {
    input = Buffer.concat([input, bytes])
    while (input.length >= 4 && input.length >= 4 + input.readInt32BE(0)) {
      const end = 4 + input.readInt32BE(0)
      const output = change(decode(input.subarray(0, end)))
      if (output && to.writable) to.write(output)
      input = input.subarray(end)
    }
  })
  from.on('error', () => to.destroy())
  from.on('close', () => to.destroy())
}

function decode(bytes) {
  const headerEnd = 8 + bytes.readUIntBE(5, 3)
  return { header: JSON.parse(bytes.toString('utf8', 8, headerEnd)), body: bytes.subarray(headerEnd) }
}

function encode({ header, body = Buffer.alloc(0) }) {
  const text = Buffer.from(JSON.stringify({ serializeTypeCurrentRPC: 'JSON', ...header }))
  const lengths = Buffer.alloc(8)
  lengths.writeInt32BE(4 + text.length + body.length, 0)
  lengths.writeInt32BE(text.length, 4)
  return Buffer.concat([lengths, text, body])
}
