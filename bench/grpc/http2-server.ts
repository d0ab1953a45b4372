// The least that a gRPC server on `node:http2` must do: it reads each request, and returns the status OK.
// `npm run bench -- grpc` shows with it which part of a call's cost is that of Node.js.
import { createServer } from 'node:http2'
import { encodeFramed } from '#ternmq/gateways/grpc/codec/codec.ts'
import { QueryRouteResponse } from '#ternmq/gateways/grpc/codec/generated/service.ts'
import { OK } from '#ternmq/gateways/grpc/status.ts'

// all responses have their status in the same field, and the load needs one queue in its route
const response = encodeFramed(QueryRouteResponse, { status: OK, messageQueues: [{}] })

const options = { waitForTrailers: true, sendDate: false }

const server = createServer()
server.on('session', (session) => session.setLocalWindowSize(1024 * 1024))
server.on('stream', (stream, { ':path': path = '' }) => {
  stream.on('error', () => stream.destroy()) // the load disconnects while calls are outstanding
  stream.resume()
  if (path.endsWith('/ReceiveMessage')) return
  stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, options)
  stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': 0 }))
  if (path.endsWith('/Telemetry')) stream.write(response)
  else stream.on('end', () => stream.end(response))
})
server.listen(Number(process.argv[2]), '127.0.0.1')
