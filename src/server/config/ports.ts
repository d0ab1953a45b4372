import { raftPeersOf } from '../../cluster/raft/raft-peers.ts'
import { endpointOf } from '../../base/written/address.ts'
import type { Config, SettingName } from './settings.ts'

/** The gRPC settings whose defaults follow from other settings. */
export function grpcDefaultsOf(
  { grpcServerMode, grpcServerPort, listenPort }: Config,
  isSet: (name: SettingName) => boolean,
): Pick<Config, 'grpcServerMode' | 'grpcServerPort'> {
  if (!isSet('grpcServerPort'))
    return { grpcServerMode, grpcServerPort: listenPort === 0 ? 0 : grpcServerPort }
  return { grpcServerMode: isSet('grpcServerMode') ? grpcServerMode : 'required', grpcServerPort }
}

/**
 * What else a broker needs a port for. It opens most of these later than those for gRPC and Kafka, and the one for
 * slaves perhaps only after a change of its role.
 * @returns undefined if it does not need the port
 */
export function otherUseOf(config: Config, port: number): string | undefined {
  if (port === 0) return undefined
  const { dLegerSelfId, enableDLegerCommitLog, haListenPort, listenPort } = config
  if (port === listenPort) return 'the port of the broker'
  if (port === listenPort - 2) return "the port of the broker's VIP listener"
  if (!enableDLegerCommitLog)
    return port === (haListenPort || listenPort + 1) ? 'the port for slaves' : undefined
  const own = raftPeersOf(config).get(dLegerSelfId)
  return own !== undefined && port === endpointOf(own).port ? 'the port for the other members' : undefined
}
