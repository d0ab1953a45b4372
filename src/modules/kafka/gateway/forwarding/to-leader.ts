import { messageOf } from '../../../../base/errors.ts'
import type { AnyHandler } from '../call.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { notHere } from '../refusal.ts'
import type { RunningCall } from '../running-call.ts'

/** A follower can answer a question itself, so it does not wait long. */
const QUESTION_MS_MAX = 1500
const CHANGE_MS_MAX = 10_000

/**
 * Serves a call at a broker that is not the leader. Clients find the leader for records, groups and transactions.
 * They send calls about topics to any broker, and repeat them at the same one, so these are passed on.
 * @param bytes the request without its size. It is copied if it is needed later
 */
export function serveAtFollower(
  { cluster, log }: GatewayParts,
  call: RunningCall,
  { handler, request, bytes }: { handler: AnyHandler; request: unknown; bytes: Buffer },
): void {
  const { role } = handler
  const serveHere = (): void => (role === 'any' ? call.run() : call.refuse(notHere(role)))
  const isWanted = role === 'controller' || handler.prefersLeader?.(request) === true
  if (!isWanted || !cluster.forward) {
    serveHere()
    return
  }
  const frame = Buffer.concat([Buffer.alloc(4), bytes])
  frame.writeInt32BE(bytes.length)
  const { address, caller, isDirect } = call.connection
  const timeoutMs = role === 'any' ? QUESTION_MS_MAX : CHANGE_MS_MAX
  cluster.forward({ address, user: caller.user ?? '', isDirect, frame, timeoutMs }).then(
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
