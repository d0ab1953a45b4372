import type { IncomingMessage, ServerResponse } from 'node:http'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { messageOf } from '../../base/errors.ts'
import { isDashboardRoute, targetOf } from '../../dashboard/routes.ts'
import {
  exporterChunks,
  METRICS_CONTENT_TYPE,
  type MetricsSource,
  metricsChunks,
} from '../../monitoring/metrics-page.ts'
import type { ScrapeResponses } from '../../monitoring/scrape-responses.ts'
import { catchUpProblem } from '../../monitoring/sync-problem.ts'
import type { ServedDashboard } from './served-dashboard.ts'

/** The process state that the HTTP routes report: metrics, readiness and the dashboard. */
export interface HttpRouteState extends MetricsSource {
  /** Returns why this broker is not ready for clients, or undefined if it is ready. */
  problem(): Promise<string | undefined>
  /** Returns why a broker in another process of this machine has not caught up with its group. */
  childCatchUpProblem?(): Promise<string | undefined>
  /** The dashboard's request handler. Undefined if the dashboard is turned off. */
  readonly dashboard?: ServedDashboard | undefined
}

type Route = (
  response: ServerResponse,
  serving: HttpRouteState,
  scrapers: ScrapeResponses,
) => Promise<void> | void

/** How many characters of `/metrics` are buffered before the response is streamed. */
const BUFFERED_METRICS_LENGTH = 256 * 1024

/** The HTTP methods that every route accepts. */
export const METHODS: readonly string[] = ['GET', 'HEAD']

/**
 * `/healthz`: the process responds. `/readyz`: clients can use the broker. `/readyz/in-sync`: the next machine of
 * its broker groups may be stopped, too.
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
          catchUpProblem(serving.broker) ??
          (await serving.childCatchUpProblem?.()),
      ),
  ],
  ['/metrics', sendMetrics],
])

/** Responds to a request. Never rejects. */
export async function respond(
  request: IncomingMessage,
  response: ServerResponse,
  serving: HttpRouteState,
  scrapers: ScrapeResponses,
): Promise<void> {
  const { method = '', url = '' } = request
  const { path } = targetOf(url)
  const route = METHODS.includes(method) ? ROUTES.get(path) : undefined
  try {
    if (route) await route(response, serving, scrapers)
    else if (serving.dashboard && isDashboardRoute(method, path))
      await serving.dashboard.respond(request, response)
    else {
      // The connection cannot be reused, because the request body is not read.
      response.shouldKeepAlive = false
      const others = serving.dashboard ? ['/ (the dashboard)', '/api/v1/openapi.json (the API)'] : []
      const message = `there is no such route; use GET with ${[...others, ...ROUTES.keys()].join(', ')}`
      sendJson(response, 404, { statusCode: 404, error: 'Not Found', message })
    }
  } catch (error) {
    // A truncated response must not look complete. Usually the client has disconnected.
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

/** Sends `/metrics`. A short page gets a Content-Length, or status 500 on an error. A long one is streamed. */
async function sendMetrics(
  response: ServerResponse,
  serving: HttpRouteState,
  scrapers: ScrapeResponses,
): Promise<void> {
  const styles = new URLSearchParams(targetOf(response.req.url ?? '').query).getAll('style')
  if (styles.some((style) => style !== 'exporter')) {
    const message =
      "style must be exporter, for the names of rocketmq-exporter. Omit it for RocketMQ 5's names"
    return sendJson(response, 400, { statusCode: 400, error: 'Bad Request', message })
  }
  const parts = styles.length > 0 ? exporterChunks(serving) : metricsChunks(serving)
  let [start, isWhole] = ['', false]
  while (!isWhole && start.length < BUFFERED_METRICS_LENGTH) {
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
