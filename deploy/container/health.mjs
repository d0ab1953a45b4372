// The health check of the container: asks /readyz, and prints the answer for `docker inspect`. It needs no
// user, unlike `ternmq check brokers`, and is about this broker only.
import { get } from 'node:http'

const port = /^\d+$/.test(process.env.TERNMQ_HTTP_PORT ?? '') ? process.env.TERNMQ_HTTP_PORT : '8082'
const bound = process.env.TERNMQ_BIND_ADDRESS?.trim().replace(/^\[|\]$/g, '') ?? ''
const host = ['', '0.0.0.0', '::'].includes(bound) ? '127.0.0.1' : bound

process.exitCode = 1
get({ host, port, path: '/readyz', agent: false }, (response) => {
  if (response.statusCode === 200) process.exitCode = 0
  response.pipe(process.stdout)
}).on('error', (error) => {
  process.stdout.write(`${error.message}. If the broker has another httpPort, set it by TERNMQ_HTTP_PORT\n`)
})
