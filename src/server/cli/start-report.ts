import type { Clock, Endpoint, Logger } from '../../base/host.ts'
import { connectAddressOf } from '../config/addresses.ts'
import type { LogOutput } from './log-output.ts'
import { dashboardAddress, type StartedPort, type StartupReport, startupBanner } from './startup-banner.ts'

const READY_POLL_MS = 250

interface Parts {
  readonly clock: Clock
  readonly log: Logger
  readonly output: LogOutput
  readonly isReady: () => Promise<boolean>
  /** Called once, when clients can use the servers. */
  readonly onReady?: ((started: StartupReport) => void) | undefined
}

/**
 * Prints the startup report. If the broker is not registered yet, prints it again later, as scripts wait for `ready`.
 */
export function reportStart(started: StartupReport, parts: Parts): void {
  const check = async (): Promise<void> => {
    if (await parts.isReady()) printStartupReport({ ...started, registrationProblem: undefined }, parts)
    else parts.clock.after(READY_POLL_MS, () => void check())
  }
  printStartupReport(started, parts)
  if (started.registrationProblem !== undefined) void check()
}

/** Prints the startup banner if the log format is text, or else one structured log line. */
function printStartupReport(started: StartupReport, { log, onReady, output }: Parts): void {
  if (started.registrationProblem === undefined) onReady?.(started)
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
      clients: clientVariableText(namesrv, started),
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

function clientVariableText(namesrv: Endpoint | undefined, { config }: StartupReport): string | undefined {
  return namesrv && `NAMESRV_ADDR=${connectAddressOf(namesrv, config)}`
}
