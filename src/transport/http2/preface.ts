/** What each HTTP/2 client sends first (RFC 9113, section 3.4). */
const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')

/** Whether the first bytes of a connection can be HTTP/2. */
export function mayBeHttp2(first: Buffer): boolean {
  const bytes = Math.min(first.length, PREFACE.length)
  return PREFACE.compare(first, 0, bytes, 0, bytes) === 0
}

/** Returns an error response if the first bytes are an HTTP/1 request, so that a browser or curl shows the reason. */
export function refusalOfHttp1(first: Buffer, reason: string): Buffer | undefined {
  if (!/^[A-Z]{3,7} [/*]/.test(first.toString('latin1', 0, 10))) return undefined
  const head = ['HTTP/1.1 505 HTTP Version Not Supported', 'content-type: text/plain', 'connection: close']
  return Buffer.from(`${head.join('\r\n')}\r\n\r\n${reason}\n`)
}
