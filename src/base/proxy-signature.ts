/** First bytes of a header of the PROXY protocol, by its version. */
export const PROXY_V1 = Buffer.from('PROXY ')
export const PROXY_V2 = Buffer.from('\r\n\r\n\0\r\nQUIT\n')

/** Log message for a PROXY header on a connection where none is expected. */
export const UNEXPECTED_PROXY_HEADER =
  'closed a connection that sent a header of the PROXY protocol. Only the addresses in proxyProtocolAddresses may send one, and only once: add the address of your load balancer there'

export function beginsWithProxyHeader(bytes: Buffer): boolean {
  return [PROXY_V1, PROXY_V2].some((signature) => signature.equals(bytes.subarray(0, signature.length)))
}
