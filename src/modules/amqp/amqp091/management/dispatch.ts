import { AccessDenied } from '../../../../access/caller.ts'
import { VhostLogin } from '../../../../access/vhost-login.ts'
import { bearerTokenOf, type LoginProof } from '../../../../auth/login.ts'
import { MqError } from '../../../../base/errors.ts'
import type { HttpRequest, HttpResponse } from '../../../../base/http-server.ts'
import { waitUntil } from '../../../../base/wait-until.ts'
import type { HttpConnection } from '../../../../transport/http-connection.ts'
import { certifiedProofOf } from '../../connections/vhost-access.ts'
import { amqpModel } from '../../model/amqp-model.ts'
import { findRoute, type Match } from './router.ts'
import { type ApiParts, ApiRequest } from './routes/api-request.ts'
import { forward } from './routes/other-groups.ts'
import { ApiError, errorResponse } from './routes/responses.ts'

const BODY_BYTES_MAX = 1024 * 1024

/** How long a request waits for a new leader to load the queues. */
const LOADING_MS_MAX = 4000

/** Takes a request through login, tags, handler, audit log and commit. Errors become responses. */
export async function dispatch(
  parts: ApiParts,
  request: HttpRequest,
  connection: HttpConnection,
): Promise<HttpResponse> {
  const failed = (error: unknown): HttpResponse => {
    const response = errorResponse(error)
    if (response.status === 500 && !connection.isClosed)
      parts.access.refusals.error(
        { err: error, peer: connection.address },
        'a request of the management API failed',
      )
    return response
  }
  try {
    const match = findRoute(request)
    const login = await logIn(parts, request, connection)
    const call = new ApiRequest(parts, { ...match, connection, login, request })
    const response = await run(call, match).catch(failed)
    if (match.isChange || match.route.audit || response.status === 401) audit(call, match, response.status)
    // Wait for the Raft commit too, because users are not stored in the queue journal.
    if (match.isChange)
      await new Promise<void>((done) => login.caller.afterCommit({ permissions: 'login' }, done))
    return response
  } catch (error) {
    return failed(error)
  }
}

async function logIn(parts: ApiParts, request: HttpRequest, connection: HttpConnection): Promise<VhostLogin> {
  // Refuse browsers, which also add a stored password to cross-site requests.
  if (request.header('origin') !== undefined)
    throw new ApiError(403, 'forbidden', 'web pages cannot use this API')
  const proof = proofOf(parts, request, connection)
  if (!proof) throw new ApiError(401, 'not_authorized', 'send a user and a password with HTTP Basic')
  const source = {
    address: connection.address,
    ip: connection.remote.host,
    isTls: connection.tls !== undefined,
  }
  try {
    return await VhostLogin.open({ ...parts, isWanted: () => !connection.isClosed }, source, proof)
  } catch (error) {
    throw error instanceof AccessDenied ? new ApiError(401, 'not_authorized', error.message) : error
  }
}

function proofOf(parts: ApiParts, request: HttpRequest, connection: HttpConnection): LoginProof | undefined {
  const header = request.header('authorization')
  if (header === undefined) return certifiedProofOf(parts, connection)
  const token = bearerTokenOf(header)
  if (token !== undefined) return { user: '', password: token }
  const [, encoded] = /^Basic +(\S+)$/i.exec(header) ?? []
  if (!encoded) return undefined
  const [user = '', ...password] = Buffer.from(encoded, 'base64').toString().split(':')
  return { user, password: password.join(':') }
}

async function run(call: ApiRequest, { isChange, route }: Match): Promise<HttpResponse> {
  const { host, queues } = call.broker
  const { vhostDirectory } = call.broker.feature(amqpModel)
  call.requireRole(route.role)
  if (isChange) await call.readBody(route.bodyBytesMax ?? BODY_BYTES_MAX)
  await waitUntil(host.clock, () => queues.isLoaded, LOADING_MS_MAX)
  if (!queues.isLoaded) throw new MqError('busy', 'the broker is loading its queues; try again')
  if (isChange && !queues.isServing)
    throw new MqError('notMaster', 'this broker is a slave; send changes to its master')
  // Check the role again, because the user's tags may have changed while the request waited.
  call.requireRole(route.role)
  const group = !route.isShared && call.names.has('vhost') && vhostDirectory.otherGroupOf(call.name('vhost'))
  if (group && call.vhostName) return forward(call, group)
  const response = await route.handle(call)
  call.logUnused()
  if (isChange && !route.returnsMessages) await queues.stored(true)
  return response
}

function audit({ details, login }: ApiRequest, { names, route }: Match, status: number): void {
  const subject = [...names]
    .map(([kind, name]) => `${kind.charAt(0).toUpperCase()}${kind.slice(1)}:${name.slice(0, 255)}`)
    .join(' ')
  const failure = status === 401 ? 'refused' : 'failed'
  login.caller.audit(
    { request: route.name, subject, details, outcome: status < 400 ? 'ok' : failure },
    route.audit ?? 'changes',
  )
}
