import { messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import { decodeKvTable } from '../../protocol/body/kv-table.ts'
import { decodeReplicationStatus, type ReplicationStatus } from '../../protocol/body/replication-status.ts'
import { parseJavaProperties } from '../../protocol/bytes/java-properties.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'

const REQUEST_MS = 3000

/** A broker that does not respond within this time is considered stopped. */
const SILENT_MS_MAX = 2000

/**
 * Timeout for a broker that has just responded. A busy RocketMQ broker needs seconds to report its log end. The whole
 * check of a connecting RocketMQ slave has 10 s.
 */
export const BUSY_MS_MAX = 6000

interface GroupRequestsParts {
  readonly client: Pick<RemotingClient, 'invoke'>
  readonly log: Logger
  readonly brokerName: string
}

/** Requests from a broker to the other brokers of its group. */
export class GroupRequests {
  readonly #parts: GroupRequestsParts

  constructor(parts: GroupRequestsParts) {
    this.#parts = parts
  }

  /** Sends a request to another server. @throws MqError connectionLost, timeout */
  invoke(
    address: string,
    code: number,
    extFields: Readonly<Record<string, string>> = {},
  ): Promise<RemotingCommand> {
    return this.#parts.client.invoke(address, { code, extFields }, REQUEST_MS)
  }

  /** Returns the role of the broker at an address, or `none` if no broker of this group responds there. */
  async roleAt(address: string): Promise<'master' | 'slave' | 'none'> {
    const { brokerName, client, log } = this.#parts
    try {
      const settings = await client.invoke(address, { code: RequestCode.GET_BROKER_CONFIG }, SILENT_MS_MAX)
      if (settings.code !== ResponseCode.SUCCESS) return 'none'
      const properties = parseJavaProperties(settings.body.toString())
      if (properties.get('brokerName') !== brokerName) return 'none'
      if (properties.get('brokerRole') === 'SLAVE') return 'slave'
    } catch (error) {
      log.debug({ address, error: messageOf(error) }, 'no broker responds at this address')
      return 'none'
    }
    // A TernMQ broker can be a master by its settings and still be in standby.
    return (await this.statusAt(address, BUSY_MS_MAX))?.role === 'SLAVE' ? 'slave' : 'master'
  }

  /** Requests a broker's log end, also from RocketMQ. Undefined if it does not respond. */
  async logEndAt(address: string): Promise<number | undefined> {
    const { client, log } = this.#parts
    try {
      const command = { code: RequestCode.GET_BROKER_RUNTIME_INFO }
      const { body, code } = await client.invoke(address, command, BUSY_MS_MAX)
      if (code !== ResponseCode.SUCCESS) return undefined
      return Number(decodeKvTable(body).get('commitLogMaxOffset') ?? 0)
    } catch (error) {
      log.debug({ address, error: messageOf(error) }, 'the broker does not respond')
      return undefined
    }
  }

  /**
   * Requests a broker's mappedFileSizeCommitLog. Undefined if it is not returned.
   * @throws MqError connectionLost, timeout
   */
  async logFileBytesAt(address: string): Promise<number | undefined> {
    const { body, code } = await this.invoke(address, RequestCode.GET_BROKER_CONFIG)
    if (code !== ResponseCode.SUCCESS) return undefined
    const bytes = Number(parseJavaProperties(body.toString()).get('mappedFileSizeCommitLog'))
    return bytes > 0 ? bytes : undefined
  }

  /** The state of a broker; undefined if no TernMQ broker responds. */
  async statusAt(address: string, timeoutMs: number = SILENT_MS_MAX): Promise<ReplicationStatus | undefined> {
    const { client, log } = this.#parts
    try {
      const command = { code: RequestCode.TERN_GET_REPLICATION }
      const { body, code } = await client.invoke(address, command, timeoutMs)
      return code === ResponseCode.SUCCESS ? decodeReplicationStatus(body) : undefined
    } catch (error) {
      log.debug({ address, error: messageOf(error) }, 'the broker does not respond')
      return undefined
    }
  }
}
