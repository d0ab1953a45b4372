import { readFile } from 'node:fs/promises'
import { errnoOf } from '../../base/errors.ts'
import { RELEASE } from '../../base/release.ts'
import { localAuthenticator } from '../../dashboard/access/accounts.ts'
import { type CallRunner, Dashboard, type DashboardParts } from '../../dashboard/dashboard.ts'
import type { Reply } from '../../dashboard/exchange.ts'
import { socketKeyOf } from '../http/http-port.ts'
import type { ServedDashboard } from '../http/served-dashboard.ts'
import { accessRulesOf } from './access-rules.ts'
import type { DashboardSource } from './dashboard-source.ts'
import { exchangeOf } from './node-exchange.ts'
import { signOnAt } from './sign-on.ts'
import { WorkerRunner } from './worker-runner.ts'

/** Opens the dashboard that is built into a server, with that server's users. */
export function openDashboard(source: DashboardSource): ServedDashboard {
  const { config, users } = source
  const needsLogin = config.authenticationEnabled || config.aclEnable
  return connectDashboard(source, {
    rules: accessRulesOf(config),
    users: localAuthenticator(needsLogin, source.host.random, users),
  })
}

/** Connects the dashboard to node:http, the files of its page, and its worker. */
export function connectDashboard(
  { host, config, pageDir, access, signOn }: Omit<DashboardSource, 'users'>,
  { rules, users }: Pick<DashboardParts, 'rules' | 'users'>,
): ServedDashboard {
  const { clock, log, random } = host
  const { version } = RELEASE
  const worker = new WorkerRunner({
    clock,
    log,
    version,
    access,
    schemasFile: config.schemasFile,
    file: new URL('api-worker.js', import.meta.url),
  })
  const places = new WeakMap<Reply, string | undefined>()
  const busy = new Set<Reply>()
  const runner: CallRunner = {
    run(request, reply, control) {
      busy.add(reply)
      return worker.run(request, reply, control).finally(() => busy.delete(reply))
    },
    prepare: () => worker.prepare(),
    forget: (owner) => worker.forget(owner),
  }
  const dashboard = new Dashboard({
    ...{ clock, log, random, version, rules, users, runner },
    signOn() {
      const settings = signOn?.()
      return settings && signOnAt(settings, random)
    },
    isReadOnly: config.dashboardMode === 'readOnly',
    idleMinutes: config.dashboardIdleMinutes,
    namesrv: () => access().namesrv,
    readFile: (name) => readFileIfExists(new URL(name, pageDir)),
  })
  return {
    respond(request, response) {
      const exchange = exchangeOf(request, response)
      places.set(exchange, socketKeyOf(request.socket))
      return dashboard.respond(exchange)
    },
    isBusy: (socket) => [...busy].some((reply) => places.get(reply) === socketKeyOf(socket)),
    close() {
      dashboard.close()
      worker.close()
    },
  }
}

async function readFileIfExists(file: URL): Promise<Uint8Array | undefined> {
  try {
    return await readFile(file)
  } catch (error) {
    if (errnoOf(error) === 'ENOENT' || errnoOf(error) === 'EISDIR') return undefined
    throw error
  }
}
