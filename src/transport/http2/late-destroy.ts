import type { ServerHttp2Session } from 'node:http2'

/**
 * Lets a session parse its chunk to the end before it is destroyed. Node.js 22 aborts the process if a session
 * destroys itself at a GOAWAY with an error, and the same chunk has a new stream with data.
 */
export function deferDestroy(session: ServerHttp2Session, later: (destroy: () => void) => void): void {
  const destroy = session.destroy.bind(session)
  session.destroy = (error?: Error, code?: number): void => later(() => destroy(error, code))
  session.once('close', () => {
    // the session may outlive its connection, which `later` would keep
    Reflect.deleteProperty(session, 'destroy')
  })
}
