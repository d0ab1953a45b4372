import type { IncomingMessage, ServerResponse } from 'node:http'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { messageOf } from '../../base/errors.ts'
import { isDashboardRoute, targetOf } from '../../dashboard/routes.ts'
import {
  exporterParts,
  METRICS_CONTENT_TYPE,
  type MetricsSource,
  metricsParts,
} from '../../monitoring/metrics-page.ts'
import type { Scrapers } from '../../monitoring/scrapers.ts'
import { loadProblem, syncProblem } from '../../monitoring/sync-problem.ts'
import type { ServedDashboard } from './served-dashboard.ts'

/** State of a process for the HTTP server. */
export interface Serving extends MetricsSource {
  /** Why clients should use another broker. Undefined if they can use this one. */
  problem(): Promise<string | undefined>
  /** Undefined if it is turned off. */
  readonly dashboard?: ServedDashboard | undefined
}

type Route = (response: ServerResponse, serving: Serving, scrapers: Scrapers) => Promise<void> | void

/** Characters of `/metrics` that are made before the first is sent. */
const SHORT_PAGE_LENGTH = 256 * 1024

/** The methods of all routes. */
export const METHODS: readonly string[] = ['GET', 'HEAD']

/**
 * `/healthz`: the process responds. `/readyz`: clients can use the broker. `/readyz/in-sync`: the next broker of
 * its group may be stopped, too.
 */
export const ROUTES: ReadonlyMap<string, Route> = new Map<string, Route>([
  ['/healthz', (response) => sendJson(response, 200, { status: 'ok' })],
  ['/readyz', async (response, serving) => sendReadiness(response, await serving.problem())],
  [
    '/readyz/in-sync',
    async (response, serving) =>
      sendReadiness(
        response,
        (await serving.problem()) ??
          syncProblem(serving.broker?.replication?.status()) ??
          loadProblem(serving.broker),
      ),
  ],
  ['/metrics', sendMetrics],
])

/** Responds to a request. Never rejects. */
export async function respond(
  request: IncomingMessage,
  response: ServerResponse,
  serving: Serving,
  scrapers: Scrapers,
): Promise<void> {
  const { method = '', url = '' } = request
  const { path } = targetOf(url)
  const route = METHODS.includes(method) ? ROUTES.get(path) : undefined
  try {
    if (route) await route(response, serving, scrapers)
    else if (serving.dashboard && isDashboardRoute(method, path))
      await serving.dashboard.respond(request, response)
    else {
      // the body of the request is not read
      response.shouldKeepAlive = false
      const others = serving.dashboard ? ['/ (the dashboard)', '/api/v1/openapi.json (the API)'] : []
      const message = `there is no such route; use GET with ${[...others, ...ROUTES.keys()].join(', ')}`
      sendJson(response, 404, { statusCode: 404, error: 'Not Found', message })
    }
  } catch (error) {
    // a page that breaks off must not look complete. Usually its reader has left
    if (response.headersSent || response.destroyed) response.destroy()
    else
      sendJson(response, 500, { statusCode: 500, error: 'Internal Server Error', message: messageOf(error) })
  }
}

function sendReadiness(response: ServerResponse, reason: string | undefined): void {
  if (reason === undefined) sendJson(response, 200, { status: 'ready' })
  else sendJson(response, 503, { status: 'not ready', reason })
}

function sendJson(response: ServerResponse, status: number, content: object): void {
  const body = Buffer.from(JSON.stringify(content))
  response.writeHead(status, {
    'content-type': 'application/json; charset=utf-8',
    'content-length': body.length,
  })
  response.end(body)
}

/** A short page has its length in the header, and an error in it gets status 500. A long one is sent in parts. */
async function sendMetrics(response: ServerResponse, serving: Serving, scrapers: Scrapers): Promise<void> {
  const styles = new URLSearchParams(targetOf(response.req.url ?? '').query).getAll('style')
  if (styles.some((style) => style !== 'exporter')) {
    const message =
      "style must be exporter, for the names of rocketmq-exporter. Omit it for RocketMQ 5's names"
    return sendJson(response, 400, { statusCode: 400, error: 'Bad Request', message })
  }
  const parts = styles.length > 0 ? exporterParts(serving) : metricsParts(serving)
  let [start, isWhole] = ['', false]
  while (!isWhole && start.length < SHORT_PAGE_LENGTH) {
    const part = await parts.next()
    if (part.done) isWhole = true
    else start += part.value
  }
  response.setHeader('content-type', METRICS_CONTENT_TYPE)
  if (isWhole) response.setHeader('content-length', Buffer.byteLength(start))
  if (isWhole || response.req.method === 'HEAD') response.end(start)
  else if (!response.destroyed) {
    scrapers.add(response)
    response.write(start)
    await pipeline(Readable.from(parts, { objectMode: false }), response)
  }
}
