import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Bucket, BucketSettings } from '../../bucket.ts'
import type { Clock } from '../../host.ts'
import { realBuckets } from '../real/buckets/open-bucket.ts'
import type { EnvVariables } from '../real/buckets/s3-packages.ts'
import { RealRandom } from '../real/real-random.ts'
import { VirtualClock } from '../simulated/virtual-clock.ts'

export type Handler = (request: IncomingMessage, response: ServerResponse) => unknown

interface TestEnd {
  after(run: () => unknown): void
}

interface MockServer {
  readonly server: Server
  readonly endpoint: string
  readonly seen: readonly IncomingMessage[]
}

export const TEST_KEYS = {
  AWS_ACCESS_KEY_ID: 'the-id',
  AWS_SECRET_ACCESS_KEY: 'hush-secret',
  AWS_SESSION_TOKEN: 'hush-token',
  AWS_EC2_METADATA_DISABLED: 'true',
}

export function bucketSettings(changes: Partial<BucketSettings>): BucketSettings {
  return {
    url: 's3://shop/p',
    endpoint: '',
    region: '',
    addressing: 'auto',
    encryption: '',
    kmsKeyId: '',
    ...changes,
  }
}

/** An HTTP server on loopback. Each handler serves one request, and the last one all others. */
export async function mockServer(t: TestEnd, ...handlers: Handler[]): Promise<MockServer> {
  const seen: IncomingMessage[] = []
  const server = createServer((request, response) =>
    handlers[Math.min(seen.push(request), handlers.length) - 1]?.(request, response),
  )
  t.after(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { server, seen, endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }
}

/** Responds after it has read the request. */
export function reply(status: number, text = '', headers: Record<string, string> = {}): Handler {
  return (request, response) =>
    request.resume().on('end', () => response.writeHead(status, headers).end(text))
}

/** As S3 does, the document echoes the token. */
export function refusal(status: number, code: string, headers: Record<string, string> = {}): Handler {
  const message = `<Message>Bad ${TEST_KEYS.AWS_SESSION_TOKEN} in 4442587FB7D0A2F9.</Message>`
  return reply(status, ` \n<?xml version="1.0"?><Error><Code>${code}</Code>${message}</Error>`, headers)
}

/** Backoffs end at once. Timeouts, which are longer, end only when the test advances the clock. */
export class HastyClock extends VirtualClock {
  readonly pausesMs: number[] = []

  override after(delayMs: number, callback: () => void): ReturnType<VirtualClock['after']> {
    if (delayMs > 2000) return super.after(delayMs, callback)
    this.pausesMs.push(delayMs)
    const immediate = setImmediate(callback)
    return { cancel: () => clearImmediate(immediate) }
  }
}

interface BucketOptions {
  readonly variables?: EnvVariables
  readonly clock?: Clock
  /** Makes it the bucket of a command. */
  readonly notify?: (text: string) => void
}

export function testBucket(
  t: TestEnd,
  settings: Partial<BucketSettings> & Pick<BucketSettings, 'endpoint'>,
  { variables = TEST_KEYS, clock = new HastyClock(Date.now()), notify }: BucketOptions = {},
): Bucket {
  const bucket = realBuckets(variables, { clock, random: new RealRandom() }, notify)(bucketSettings(settings))
  t.after(() => bucket.close())
  return bucket
}
