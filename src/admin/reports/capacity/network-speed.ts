import type { Host } from '../../../base/host.ts'

const CHUNK_BYTES = 256 * 1024
const CONNECT_MS = 5000

/** Bytes per second through a TCP connection whose two ends are in this process. */
export async function measureLoopback(
  { clock, net }: Pick<Host, 'clock' | 'net'>,
  ms: number,
): Promise<number> {
  const chunk = Buffer.alloc(CHUNK_BYTES)
  const ignore = (): void => undefined
  let received = 0
  let onEnd = ignore
  const listener = await net.listen({ host: '127.0.0.1', port: 0 }, (connection) => {
    const data = ({ length }: Buffer): void => {
      received += length
    }
    connection.start({ data, drained: ignore, closed: () => onEnd() })
  })
  try {
    const sender = await net.connect(listener.endpoint, CONNECT_MS)
    const beganMs = clock.monoMs()
    const send = (): void => {
      while (clock.monoMs() - beganMs < ms) if (!sender.write(chunk)) return
      sender.end()
    }
    await new Promise<void>((resolve) => {
      onEnd = resolve
      sender.start({ data: ignore, drained: send, closed: ignore })
      send()
    })
    return (received * 1000) / (clock.monoMs() - beganMs)
  } finally {
    await listener.close()
  }
}
