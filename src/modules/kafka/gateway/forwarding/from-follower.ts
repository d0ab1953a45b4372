import { resumeLogin } from '../../../../auth/authority.ts'
import { MqError } from '../../../../base/errors.ts'
import type { Connection, ConnectionEvents, Endpoint } from '../../../../base/host.ts'
import { remoteOf } from '../../../../base/peer.ts'
import { withTimeout } from '../../../../base/with-timeout.ts'
import type { ForwardedKafkaCall } from '../../../../protocol/model/forwarded-kafka-call.ts'
import { PEER_LIMITS } from '../../../../transport/peer-link.ts'
import { KafkaConnection, type RequestSink } from '../kafka-connection.ts'
import type { GatewayParts } from '../kafka-parts.ts'

/**
 * Handles a call that a follower has forwarded, as if its client had connected here. So the same code checks
 * permissions, writes the audit log and waits for the commit.
 * @returns the frame of the response
 * @throws MqError connectionLost if the request cannot be read or its user is unknown; timeout
 */
export async function handleForwarded(
  { access, broker, budget, log, turn }: GatewayParts,
  sink: RequestSink,
  { address, frame, isDirect = false, timeoutMs, user }: ForwardedKafkaCall,
): Promise<Buffer> {
  const { clock } = broker.host
  const { ip: host, port } = remoteOf({ id: 0, address })
  const connection = new SingleRequestConnection({ host, port })
  const link = { clock, turn, log, pool: budget.pool, limits: PEER_LIMITS, id: budget.nextId(), connection }
  const principal = resumeLogin(access.authority, user)
  const served = new KafkaConnection({ ...link, onClosed: () => undefined }, sink, () => undefined, principal)
  served.isDirect = isDirect
  try {
    return await withTimeout(clock, connection.exchange(frame), timeoutMs)
  } finally {
    served.destroy()
  }
}

/** A connection in memory for one request and its response. */
class SingleRequestConnection implements Connection {
  readonly remote: Endpoint
  readonly local = { host: '', port: 0 }
  readonly isRelayed = true
  readonly bufferedBytes = 0
  #events: ConnectionEvents | undefined
  #response: Buffer = Buffer.alloc(0)
  #resolve: (response: Buffer) => void = () => undefined
  #reject: (error: Error) => void = () => undefined

  constructor(remote: Endpoint) {
    this.remote = remote
  }

  exchange(frame: Buffer): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
      this.#events?.data(frame)
    })
  }

  start(events: ConnectionEvents): void {
    this.#events = events
  }

  write(bytes: Buffer): boolean {
    const response = Buffer.concat([this.#response, bytes])
    this.#response = response
    if (response.length >= 4 + response.readInt32BE(0)) this.#resolve(response)
    return true
  }

  pause(): void {}

  resume(): void {}

  end(): void {
    this.destroy()
  }

  destroy(): void {
    const events = this.#events
    this.#events = undefined
    this.#reject(new MqError('connectionLost', 'the leader has refused the request. Its log says why'))
    events?.closed(undefined)
  }
}
