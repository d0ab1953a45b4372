import { createServer, type ServerResponse } from 'node:http'
import { Duplex, Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import type { HttpEvents, HttpParser, HttpResponse } from '../../http-server.ts'

/** Runs Node's HTTP server for one connection of any network. It responds to invalid requests itself. */
export function httpParser(events: HttpEvents): HttpParser {
  const stream = new Duplex({
    read: () => undefined,
    writev: (writes, written) =>
      events.write(
        writes.map(({ chunk }) => chunk),
        written,
      ),
  })
  for (const event of ['finish', 'close']) stream.once(event, () => events.end())
  const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    const { headers, method = '', url: target = '' } = request
    const body = request.iterator({ destroyOnReturn: false })
    events.request({ method, target, body, header: (name) => headers[name]?.toString() }, (given) => {
      request.resume()
      return send(response, given)
    })
  })
  server.emit('connection', stream)
  return { push: (chunk) => void (chunk ? stream.push(chunk) : stream.destroy()) }
}

function send(response: ServerResponse, { body = '', headers, status }: HttpResponse): Promise<void> {
  const hasLength = typeof body === 'string' && status !== 204
  response.writeHead(status, { ...headers, ...(hasLength && { 'content-length': Buffer.byteLength(body) }) })
  return pipeline(Readable.from(body, { highWaterMark: 1 }), response)
}
