import { MqError } from '../../base/errors.ts'
import { originProof, originRequest } from '../../protocol/frame/origin.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { HomeBroker } from '../../remoting/direct-addresses.ts'
import type { RemotingConnection } from '../../remoting/remoting-connection.ts'

const TIMEOUT_MS = 3000

/** The origin that a tool sends to each server (docs/tools/audit-log.md#addresses). */
export interface ToolOrigin {
  /** `ternmq`, `dashboard`, `mcp` */
  readonly via: string
  /** IP address of the user for whom the tool acts. Default: it acts for itself. */
  readonly address?: string | undefined
  /** Proves the address to servers with the same inner credentials: see `originKeyOf`. */
  readonly key?: string | undefined
  /** Whether the rights of the user depend on the address. If so, brokers that ignore it are not used. */
  readonly isRequired?: boolean | undefined
  /** Whether it is not sent, so that servers treat the tool as an application. */
  readonly isUnstated?: boolean
  /** Set if the tool runs in the process of a broker. */
  readonly home?: HomeBroker | undefined
}

/**
 * Sends the first request of a connection.
 * @throws MqError noPermission, timeout, connectionLost if the origin is required
 */
export async function stateOrigin(
  connection: RemotingConnection,
  origin: ToolOrigin,
  isNamesrv: boolean,
): Promise<void> {
  const { address, isRequired, key, via } = origin
  const proof = address && key ? originProof(key, address, connection.local) : undefined
  const request = originRequest({ via, address, proof })
  // the RocketMQ NameServers have no policies
  if (!isRequired || isNamesrv) return connection.sendOneway(request)
  const { code } = await connection.invoke(request, TIMEOUT_MS)
  if (code === ResponseCode.SUCCESS) return
  throw new MqError(
    'noPermission',
    `your rights depend on your address, and ${connection.address} would see only the address of the ${via}. Use ternmq or mqadmin for this server`,
  )
}
