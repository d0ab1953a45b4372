import type { MachineFacts } from './machine.ts'
import { readProc } from '../../base/host/real/process-table.ts'
import type { Disk, Host } from '../../base/host.ts'

const INTERFACES = '/sys/class/net'
const CHUNK_BYTES = 256 * 1024
const CONNECT_MS = 5000

/** The interface with the highest speed that Linux states. Bridges and tunnels do not count. */
export function fastestLink(disk: Disk): MachineFacts['link'] {
  const names = disk.listSync(INTERFACES)
  const devices = names.filter(
    (name) => disk.statSync(`${INTERFACES}/${name}`)?.isDirectory && isDevice(disk, name),
  )
  const links = devices.map((name) => ({ name, mbit: speedOf(name) })).filter(({ mbit }) => mbit > 0)
  return links.sort((one, other) => other.mbit - one.mbit)[0]
}

function isDevice(disk: Disk, name: string): boolean {
  return disk.statSync(`${INTERFACES}/${name}/device`) !== undefined
}

/** In Mbit/s. 0 or less if the interface is down, or has no speed. */
function speedOf(name: string): number {
  return Number(readProc(`${INTERFACES}/${name}/speed`))
}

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
