import type { Endpoint, Logger } from '../../base/host.ts'
import { dialText } from '../config/addresses.ts'
import type { LogOutput } from './log-output.ts'
import { dashboardAddress, type Started, startupBanner } from './startup-banner.ts'

/** Prints what has been started: a banner for people, or a line of the log for programs. */
export function reportStart(started: Started, log: Logger, output: LogOutput): void {
  if (output.isText) {
    output.print(startupBanner(started))
    return
  }
  const { broker, config, grpc, grpcEndpoints, http, namesrv, registrationProblem, startMs } = started
  const fields = {
    ...{
      namesrv,
      broker,
      grpc,
      kafka: started.kafka,
      http,
      dashboard: dashboardAddress(started),
      clients: clientsOf(namesrv, started),
    },
    ...(started.advertised && { advertised: started.advertised }),
    ...(grpcEndpoints && { grpcEndpoints }),
    ...(started.kafkaServers && { kafkaServers: started.kafkaServers }),
    ...(broker && config.enableDLegerCommitLog && { group: config.dLegerGroup, member: config.dLegerSelfId }),
    ...{ store: config.storePathRootDir, startMs },
  }
  if (registrationProblem === undefined) log.info(fields, 'ready')
  else log.warn({ ...fields, registrationProblem }, 'started, but not registered')
}

function clientsOf(namesrv: Endpoint | undefined, { config }: Started): string | undefined {
  return namesrv && `NAMESRV_ADDR=${dialText(namesrv, config)}`
}
