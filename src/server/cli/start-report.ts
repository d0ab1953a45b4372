import type { Endpoint, Logger } from '../../base/host.ts'
import { dialText } from '../config/addresses.ts'
import type { LogOutput } from './log-output.ts'
import { dashboardAddress, type Started, type StartedPort, startupBanner } from './startup-banner.ts'

/** Prints what has been started: a banner for people, or a line of the log for programs. */
export function reportStart(started: Started, log: Logger, output: LogOutput): void {
  if (output.isText) {
    output.print(startupBanner(started))
    return
  }
  const { broker, config, http, namesrv, ports, registrationProblem, startMs } = started
  const fields = {
    ...{
      namesrv,
      broker,
      ...endpointsOf(ports),
      http,
      dashboard: dashboardAddress(started),
      clients: clientsOf(namesrv, started),
    },
    ...(started.advertised && { advertised: started.advertised }),
    ...Object.fromEntries(ports.filter(({ addresses }) => addresses !== '').map(addressField)),
    ...(broker && config.enableDLegerCommitLog && { group: config.dLegerGroup, member: config.dLegerSelfId }),
    ...{ store: config.storePathRootDir, startMs },
  }
  if (registrationProblem === undefined) log.info(fields, 'ready')
  else log.warn({ ...fields, registrationProblem }, 'started, but not registered')
}

/** Returns where this process listens, by protocol. */
export function endpointsOf(ports: readonly StartedPort[]): Record<string, Endpoint | undefined> {
  return Object.fromEntries(ports.map(({ endpoint, protocol }) => [protocol.name, endpoint]))
}

function addressField({ addresses, protocol: { listener, name } }: StartedPort): [string, string] {
  return [listener.shown?.logField ?? `${name}Addresses`, addresses]
}

function clientsOf(namesrv: Endpoint | undefined, { config }: Started): string | undefined {
  return namesrv && `NAMESRV_ADDR=${dialText(namesrv, config)}`
}
