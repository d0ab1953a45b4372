import type { Get } from '../../http-client.ts'

/** A `Get` with a connection of its own. */
export const httpGet: Get = async (url, { bytesMax, headers, signal }) => {
  const { get } = url.protocol === 'https:' ? await import('node:https') : await import('node:http')
  return new Promise((resolve, reject) => {
    const options = { headers: { ...headers, 'user-agent': 'TernMQ' }, agent: false, signal }
    const sent = get(url, options, (response) => {
      const parts: Buffer[] = []
      let bytes = 0
      const end = (): void => {
        resolve({ status: response.statusCode ?? 0, body: Buffer.concat(parts) })
        response.destroy()
      }
      response.on('data', (part: Buffer) => {
        parts.push(part)
        bytes += part.length
        if (bytes > bytesMax) end()
      })
      response.on('end', end).on('error', reject)
    })
    // without this listener, a response with status 101 would cause no event
    sent.on('upgrade', (response, socket) => {
      socket.destroy()
      resolve({ status: response.statusCode ?? 0, body: Buffer.alloc(0) })
    })
    sent.on('error', reject)
  })
}
