import type { IncomingMessage, ServerResponse } from 'node:http'
import { callErrorOf } from '../../admin/calls/call-error.ts'
import { MqError } from '../../base/errors.ts'
import { ClusterLogins } from '../../dashboard/access/cluster-logins.ts'
import { ClusterUsers } from '../../dashboard/access/cluster-users.ts'
import { sendJson } from '../../dashboard/exchange.ts'
import { HttpError } from '../../dashboard/http-error.ts'
import { isDashboardRoute, targetOf } from '../../dashboard/routes.ts'
import { readIdentityFile } from '../../security/identity/identity-file.ts'
import type { ServedDashboard } from '../http/served-dashboard.ts'
import { ANONYMOUS_USER } from './caller-clients.ts'
import { httpConfigOf } from './http-config.ts'
import { exchangeOf } from './node-exchange.ts'
import { connectDashboard } from './open-dashboard.ts'
import { serveUntilStopped } from './remote-port.ts'
import { type RemoteProcess, runRemote } from './remote-process.ts'
import type { DashboardSettings } from './remote-settings.ts'

/**
 * Serves the dashboard of a cluster until SIGTERM or `interrupt`. To the cluster, this process is only a client.
 * @throws MqError invalidParameter, portTaken, badSetting, or the reason why no NameServer responds
 */
export function serveDashboard(settings: DashboardSettings, interrupt: AbortSignal): Promise<void> {
  return runRemote({ ...settings, via: 'dashboard', interrupt }, async (remote) => {
    const { access, host } = remote
    const { identityFile, isReadOnly, namesrv, schemasFile, security } = settings
    const http = httpConfigOf(settings.http, host.log)
    const signOn = identityFile === '' ? undefined : readIdentityFile(host.disk, identityFile).signOn
    const logins = new ClusterLogins(host.clock, (work) => remote.use(ANONYMOUS_USER, false, work))
    const users = await loadClusterUsers(remote, logins, settings.http.insecureOpen === true)
    const dashboard = connectDashboard(
      {
        host,
        config: { ...http.config, schemasFile, dashboardMode: isReadOnly ? 'readOnly' : 'enabled' },
        pageDir: new URL('dashboard/', import.meta.url),
        access: () => access,
        signOn: () => signOn,
      },
      { rules: http.rules, users },
    )
    if (security.accessKey) host.log.warn({}, 'TERNMQ_ACCESS_KEY is not used: each person logs in')
    await serveUntilStopped(remote, http, {
      what: 'the dashboard',
      respond: (request, response) => respond(request, response, dashboard, logins),
      isBusy: (socket) => dashboard.isBusy(socket),
      lineOf: (url) => `Dashboard for ${namesrv}${isReadOnly ? ', read-only' : ''}: ${url}`,
    }).finally(() => dashboard.close())
  })
}

/** Returns the login check for the cluster's users. Queries the cluster once, so a wrong address fails early. */
async function loadClusterUsers(
  { host, use }: RemoteProcess,
  logins: ClusterLogins,
  isInsecureOpen: boolean,
): Promise<ClusterUsers> {
  const hasUsers = await logins.needsLogin().catch((cause: unknown) => {
    const { kind, message } = callErrorOf(cause)
    throw new MqError(kind, `${message}\nGive the NameServer of the cluster with --namesrv.`, { cause })
  })
  return new ClusterUsers(
    host,
    { hasUsers, isInsecureOpen },
    {
      hasUsers: () => logins.needsLogin(),
      // A temporary client is used, because a cached one would still hold the secret after a logout.
      accepts: (credentials, address) =>
        use({ owner: '', credentials, address }, true, (client) => logins.accepts(client)),
    },
  )
}

async function respond(
  request: IncomingMessage,
  response: ServerResponse,
  dashboard: ServedDashboard,
  logins: ClusterLogins,
): Promise<void> {
  const { method = '', url = '' } = request
  const { path } = targetOf(url)
  if (isDashboardRoute(method, path)) return dashboard.respond(request, response)
  const exchange = exchangeOf(request, response)
  if (path === '/healthz') sendJson(exchange, 200, { status: 'ok' })
  else if (path === '/readyz')
    await logins.needsLogin().then(
      () => sendJson(exchange, 200, { status: 'ready' }),
      // Give no details in this response, because the route needs no login and must not reveal addresses.
      () => sendJson(exchange, 503, { status: 'not ready', reason: 'no NameServer responds' }),
    )
  else
    new HttpError(
      'notFound',
      'There is no such route. The dashboard is at /, and its API at /api/v1/openapi.json.',
    ).send(exchange)
}
