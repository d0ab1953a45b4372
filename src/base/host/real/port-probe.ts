import { connect } from 'node:net'
import { MqError } from '../../errors.ts'
import type { Endpoint } from '../../host.ts'

/** Timeout of the test connection. Windows retries refused connections for 2 s; a local server accepts sooner. */
const PROBE_MS_MAX = 300

/**
 * Refuses a port that another program serves. Windows and macOS let a program listen on
 * 127.0.0.1:9876 while another one listens on 0.0.0.0:9876, and clients then reach only one of
 * them. Linux refuses that itself.
 * @throws MqError portTaken
 */
export async function checkPortIsFree(at: Endpoint, platform: string = process.platform): Promise<void> {
  if (platform === 'linux' || at.port === 0) return
  if (await isServed(at)) throw portTaken(at)
}

export function portTaken({ host, port }: Endpoint, cause?: Error): MqError {
  return new MqError('portTaken', `port ${port} on ${host} is in use`, { cause })
}

function isServed({ host, port }: Endpoint): Promise<boolean> {
  const local = host === '0.0.0.0' ? '127.0.0.1' : host === '::' ? '::1' : host
  return new Promise((resolve) => {
    const socket = connect({ host: local, port })
    const end = (isOpen: boolean): void => {
      clearTimeout(timeout)
      socket.destroy()
      resolve(isOpen)
    }
    const timeout = setTimeout(() => end(false), PROBE_MS_MAX)
    socket.once('connect', () => end(true))
    socket.once('error', () => end(false))
  })
}
