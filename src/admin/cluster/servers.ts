import type { AdminCall } from '../../auth/requests/admin-call.ts'
import type { Client } from '../../client/index.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'

/** A broker, as registered with the NameServers. */
export interface BrokerAddress {
  readonly cluster: string
  readonly brokerName: string
  /** The broker's id within its group. 0 is the master. */
  readonly brokerId: number
  /** The broker's address, as `host:port`. */
  readonly address: string
}

/** Header fields of a request; undefined ones are left out. */
export type HeaderFields = Readonly<Record<string, string | number | boolean | undefined>>

/** Requests to single servers of a cluster. */
export interface Servers {
  readonly client: Client
  /**
   * Sends a request to the broker or NameServer at an address.
   * @throws ClientError notMaster when a slave has ignored a change
   */
  broker(address: string, code: RequestId, fields?: HeaderFields, body?: Buffer): Promise<RemotingCommand>
}

/** Identifies a request: a `RequestCode`, or an admin call that a module defines. */
export type RequestId = number | AdminCall

export function codeOf(request: RequestId): number {
  return typeof request === 'number' ? request : request.code
}
