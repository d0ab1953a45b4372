// Forwards a request to the groups that have its virtual hosts. Each group checks the login itself.

import { MqError } from '../../../../../base/errors.ts'
import type { Connection } from '../../../../../base/host.ts'
import type { HttpResponse } from '../../../../../base/http-server.ts'
import { sizeText } from '../../../../../base/written/amounts.ts'
import { discardLink, linkToGroup } from '../../../../contract/proxied-clients.ts'
import { amqpModel } from '../../../model/amqp-model.ts'
import type { ApiRequest } from './api-request.ts'
import { ApiError } from './responses.ts'

const REQUEST_HEADERS = ['authorization', 'content-type', 'x-reason']
const RESPONSE_HEADERS = /^(cache-control|content-type|location|www-authenticate): (.*)$/gim

const RESPONSE_BYTES_MAX = 128 * 1024 * 1024
const RESPONSE_MS_MAX = 120_000

interface Reply extends HttpResponse {
  readonly body: string
}

/** Returns the other broker groups that must contribute to a request about all virtual hosts. */
export function otherGroups(call: ApiRequest): string[] {
  if (call.names.has('vhost') || call.connection.isFromGroup) return []
  const isSeen = (name: string): boolean => call.mayMonitor(name)
  return [...call.broker.feature(amqpModel).vhostDirectory.namesByOtherGroup()].flatMap(([group, names]) =>
    [...names].some(isSeen) ? group : [],
  )
}

/** Collects the responses of the other groups. @throws if one is down, so that no partial result looks complete */
export function queryOtherGroups<Part>(call: ApiRequest): Promise<Part[]> {
  return Promise.all(otherGroups(call).map((group) => queryGroup<Part>(call, group)))
}

/** Forwards the request to a group and parses the response. The query, and optionally the body, is replaced. */
export async function queryGroup<Part>(
  call: ApiRequest,
  group: string,
  query = '',
  json?: object,
): Promise<Part> {
  const { body, status } = await forward(call, group, call.request.target.replace(/(\?.*)?$/, query), json)
  if (status === 200) return JSON.parse(body)
  throw new ApiError(
    503,
    'service_unavailable',
    `broker group ${group} has responded with ${status}: ${body}`,
  )
}

/** Forwards a request to all other groups. @returns the response with the highest status other than 404 */
export async function replyOfAny(call: ApiRequest): Promise<Reply | undefined> {
  const replies = await Promise.all(otherGroups(call).map((group) => forward(call, group)))
  return replies.filter(({ status }) => status !== 404).sort((one, other) => other.status - one.status)[0]
}

/** Sends the request to another broker group. @throws MqError busy if the response is incomplete or too large */
export async function forward(
  call: ApiRequest,
  group: string,
  target: string = call.request.target,
  json?: object,
): Promise<Reply> {
  const { request } = call
  const body = json ? Buffer.from(JSON.stringify(json)) : call.body
  const lines = [
    `${request.method === 'HEAD' ? 'GET' : request.method} ${target} HTTP/1.1`,
    ...['host: ternmq', 'connection: close', `content-length: ${body.length}`],
    ...REQUEST_HEADERS.slice(0, json && 1).flatMap(
      (name) => request.header(name)?.replace(/^/, `${name}: `) ?? [],
    ),
  ]
  const link = await linkToGroup(call.parts, group, call.connection)
  const received = readToEnd(call, link.connection)
  link.connection.write(Buffer.concat([Buffer.from(`${lines.join('\r\n')}\r\n\r\n`, 'latin1'), body]))
  const reply = parseReply(await received)
  discardLink(link)
  if (reply) return reply
  throw new MqError(
    'busy',
    `the response of broker group ${group} was cut off, or exceeds ${sizeText(RESPONSE_BYTES_MAX)}. A change may have been made`,
  )
}

function readToEnd({ broker, connection: client }: ApiRequest, connection: Connection): Promise<Buffer> {
  const chunks: Buffer[] = []
  const timer = broker.host.clock.after(RESPONSE_MS_MAX, () => connection.destroy())
  let bytes = 0
  return new Promise((resolve) =>
    connection.start({
      data(chunk) {
        chunks.push(Buffer.from(chunk))
        bytes += chunk.length
        if (bytes > RESPONSE_BYTES_MAX || client.isClosed) connection.destroy()
      },
      drained: () => undefined,
      closed() {
        timer.cancel()
        resolve(Buffer.concat(chunks))
      },
    }),
  )
}

/** Parses an HTTP response. Returns undefined if it is incomplete. */
function parseReply(bytes: Buffer): Reply | undefined {
  const headEnd = bytes.indexOf('\r\n\r\n')
  if (headEnd < 0) return undefined
  const [head, rest] = [bytes.toString('latin1', 0, headEnd), bytes.subarray(headEnd + 4)]
  const body = /^transfer-encoding: chunked/im.test(head) ? joinedChunks(rest) : rest
  if (!body || body.length < Number(/^content-length: (\d+)/im.exec(head)?.[1])) return undefined
  const headers = Object.fromEntries([...head.matchAll(RESPONSE_HEADERS)].map((match) => match.slice(1)))
  return { status: Number(head.split(' ', 2)[1]), headers, body: body.toString() }
}

function joinedChunks(bytes: Buffer): Buffer | undefined {
  const chunks: Buffer[] = []
  for (let at = 0; at < bytes.length; ) {
    const dataAt = bytes.indexOf('\n', at) + 1
    const size = Number.parseInt(bytes.toString('latin1', at, dataAt), 16)
    if (!(size > 0)) return size === 0 ? Buffer.concat(chunks) : undefined
    chunks.push(bytes.subarray(dataAt, dataAt + size))
    at = dataAt + size + 2
  }
  return undefined
}
