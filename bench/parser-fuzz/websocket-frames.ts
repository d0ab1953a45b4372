import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import { withBytesChanged } from '../../test/fuzz/mutation.ts'

const FINAL_BINARY = 0x82
const MASKED = 0x80
/** A length from here on follows in two bytes. */
const LONG = 126

/** Puts the frames of every fourth connection into those of WebSocket (RFC 6455), and changes some of these. */
export function sometimesOverWebSocket(
  path: string,
  protocol: string,
): (random: Random, frames: Buffer[]) => Buffer[] {
  const upgrade = [
    ...[`GET ${path} HTTP/1.1`, 'Host: localhost', 'Upgrade: websocket', 'Connection: Upgrade'],
    ...[`Sec-WebSocket-Key: ${btoa('sixteen bytes...')}`, 'Sec-WebSocket-Version: 13'],
    `Sec-WebSocket-Protocol: ${protocol}\r\n\r\n`,
  ].join('\r\n')
  return (random, frames) => {
    if (randomBelow(random, 4) > 0) return frames
    const all = [Buffer.from(upgrade), ...frames.map(binaryFrame)]
    return all.map((frame) =>
      randomBelow(random, all.length) === 0 ? withBytesChanged(random, frame) : frame,
    )
  }
}

/** The mask is zero, which leaves the payload as it is. */
function binaryFrame(payload: Buffer): Buffer {
  const { length } = payload
  const size = length < LONG ? [MASKED | length] : [MASKED | LONG, length >> 8, length]
  return Buffer.concat([Buffer.of(FINAL_BINARY, ...size, 0, 0, 0, 0), payload])
}
