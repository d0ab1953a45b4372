import { MqError } from '../../../../base/errors.ts'
import type { HttpRequest } from '../../../../base/http-server.ts'
import { bindingRoutes } from './routes/bindings.ts'
import { connectionRoutes } from './routes/connections.ts'
import { definitionRoutes } from './routes/definitions.ts'
import { exchangeRoutes } from './routes/exchanges.ts'
import { featureRoutes } from './routes/features.ts'
import { healthRoutes } from './routes/health.ts'
import { messageRoutes } from './routes/messages.ts'
import { migrationRoutes } from './routes/migration.ts'
import { overviewRoutes } from './routes/overview.ts'
import { permissionRoutes } from './routes/permissions.ts'
import { policyRoutes } from './routes/policies.ts'
import { queueRoutes } from './routes/queues.ts'
import { ApiError, foundOr404 } from './routes/responses.ts'
import type { Route } from './routes/route.ts'
import { userRoutes } from './routes/users.ts'
import { vhostRoutes } from './routes/vhosts.ts'

/** All routes of the management API. The first match applies. */
const ROUTES: readonly Route[] = [
  overviewRoutes,
  healthRoutes,
  featureRoutes,
  definitionRoutes,
  vhostRoutes,
  userRoutes,
  permissionRoutes,
  policyRoutes,
  exchangeRoutes,
  queueRoutes,
  bindingRoutes,
  messageRoutes,
  migrationRoutes,
  connectionRoutes,
].flat()

export interface Match {
  readonly route: Route
  readonly isChange: boolean
  /** The values of the route's placeholders. */
  readonly names: ReadonlyMap<string, string>
  readonly query: URLSearchParams
}

/** Finds the route for a request. @throws ApiError 404, 405 */
export function findRoute({ method, target }: HttpRequest): Match {
  const [path = ''] = target.split('?', 1)
  const fitting = ROUTES.filter(({ pattern }) => pattern.test(path))
  foundOr404(fitting[0])
  const route = fitting.find((each) => each.method === (method === 'HEAD' ? 'GET' : method))
  if (!route) throw new ApiError(405, 'method_not_allowed', `this path does not allow ${method}`)
  const names = new Map<string, string>()
  for (const [name, text] of Object.entries(route.pattern.exec(path)?.groups ?? {}))
    if (text !== undefined) names.set(name, decoded(text))
  return {
    route,
    names,
    isChange: route.method !== 'GET',
    query: new URLSearchParams(target.slice(path.length)),
  }
}

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment)
  } catch (cause) {
    throw new MqError('invalidParameter', 'the path is not percent-encoded UTF-8', { cause })
  }
}
