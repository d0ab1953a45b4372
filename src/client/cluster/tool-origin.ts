import { MqError } from '../../base/errors.ts'
import { originProof, originRequest } from '../../protocol/frame/origin.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { LocalBroker } from '../../remoting/direct-addresses.ts'
import type { RemotingConnection } from '../../remoting/remoting-connection.ts'

const TIMEOUT_MS = 3000

/** Identifies an admin tool and its user to each server (docs/reference/tools.md#addresses-in-the-audit-log). */
export interface ToolOrigin {
  /** The admin tool through which the requests are made: `ternmq`, `dashboard` or `mcp`. */
  readonly via: string
  /** IP address of the user for whom the tool acts. Default: it acts for itself. */
  readonly address?: string | undefined
  /** Key that proves `address` to servers that share the tool's inner (server-to-server) credentials. */
  readonly key?: string | undefined
  /** Whether the user's permissions depend on `address`. If so, brokers that ignore the address are not used. */
  readonly isRequired?: boolean | undefined
  /** Whether the tool does not identify itself, so that servers treat it as an ordinary application. */
  readonly isUnstated?: boolean
  /** The broker in whose process the tool runs, if any. */
  readonly home?: LocalBroker | undefined
}

/**
 * Sends the tool's origin as the first request on a connection.
 * @throws MqError noPermission, timeout, connectionLost if the origin is required
 */
export async function sendOrigin(
  connection: RemotingConnection,
  origin: ToolOrigin,
  isNamesrv: boolean,
): Promise<void> {
  const { address, isRequired, key, via } = origin
  const proof = address && key ? originProof(key, address, connection.local) : undefined
  const request = originRequest({ via, address, proof })
  // Do not wait for a NameServer's response: RocketMQ's NameServers have no ACL policies.
  if (!isRequired || isNamesrv) return connection.sendOneway(request)
  const { code } = await connection.invoke(request, TIMEOUT_MS)
  if (code === ResponseCode.SUCCESS) return
  throw new MqError(
    'noPermission',
    `your rights depend on your address, and ${connection.address} would see only the address of the ${via}. Use ternmq or mqadmin for this server`,
  )
}
