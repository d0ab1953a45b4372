import { messageOf } from '../../../../base/errors.ts'
import type { AnyHandler } from '../call.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { notLeaderError } from '../refusal.ts'
import type { RunningCall } from '../running-call.ts'

/** Timeout for forwarding a read. It is short, because the follower can answer the read itself. */
const READ_FORWARD_TIMEOUT_MS = 1500
const CHANGE_FORWARD_TIMEOUT_MS = 10_000

/**
 * Serves a call at a broker that is not the leader. Clients find the leader themselves for records, groups and
 * transactions, but not for topic admin calls, so those are forwarded.
 * @param bytes the request without its size. It is copied if it is needed later
 */
export function serveAtFollower(
  { cluster, log }: GatewayParts,
  call: RunningCall,
  { handler, request, bytes }: { handler: AnyHandler; request: unknown; bytes: Buffer },
): void {
  const { role } = handler
  const serveHere = (): void => (role === 'any' ? call.run() : call.refuse(notLeaderError(role)))
  const isWanted = role === 'controller' || handler.prefersLeader?.(request) === true
  if (!isWanted || !cluster.forward) {
    serveHere()
    return
  }
  const frame = Buffer.concat([Buffer.alloc(4), bytes])
  frame.writeInt32BE(bytes.length)
  const { address, caller, isDirect } = call.connection
  const timeoutMs = role === 'any' ? READ_FORWARD_TIMEOUT_MS : CHANGE_FORWARD_TIMEOUT_MS
  cluster.forward({ address, user: caller.loginKey, isDirect, frame, timeoutMs }).then(
    (response) => (response ? call.relay(response) : serveHere()),
    (error) => {
      log.warn(
        { call: handler.api.name, error: messageOf(error) },
        'could not pass a request of a Kafka client on to the leader',
      )
      serveHere()
    },
  )
}
