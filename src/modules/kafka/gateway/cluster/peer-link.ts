import { type ErrorKind, errorKinds, MqError, messageOf } from '../../../../base/errors.ts'
import type { GroupCalls } from '../../../../cluster/catalogue/group-calls.ts'
import type { Cluster } from '../../../../cluster/cluster.ts'
import { PeerRefusal } from '../../../../cluster/peer-calls.ts'
import {
  type CallFailure,
  decodeGroupResult,
  encodeGroupCall,
  groupCallHandler,
} from '../../../../protocol/peer/group-call.ts'
import type { PeerGroups } from '../../model/peer-groups.ts'
import { Refusal } from '../refusal.ts'

export interface Wire extends Pick<Cluster, 'groupCallHandler'> {
  readonly groups: Pick<GroupCalls, 'invokeAtLeader'> | undefined
}

/** Connects `PeerGroups` to the network, so that its calls reach other broker groups and theirs are received. */
export function linkPeers(peers: PeerGroups, wire: Wire, isServing: () => boolean): void {
  peers.link = {
    async call(group, kind, call, timeoutMs) {
      if (!wire.groups) throw new MqError('busy', `this broker cannot reach the leader of ${group} yet`)
      const body = await wire.groups
        .invokeAtLeader(group, encodeGroupCall(kind, call, timeoutMs), timeoutMs)
        .catch((cause) => {
          const isUnhandled =
            cause instanceof PeerRefusal || (cause instanceof MqError && cause.kind === 'busy')
          throw new MqError(
            isUnhandled ? 'busy' : 'timeout',
            `a call to ${group} has failed: ${messageOf(cause)}`,
            { cause },
          )
        })
      return decodeGroupResult(kind, body, errorOf)
    },
  }
  wire.groupCallHandler = groupCallHandler({
    kindOf(code) {
      if (isServing()) return peers.handlerFor(code).kind
      throw new MqError('busy', `this broker does not lead ${peers.own} in a Kafka cluster at present`)
    },
    handle: (kind, call, withinMs) => peers.call(peers.own, kind, call, withinMs),
    failureOf: (error) => ({
      message: messageOf(error),
      code: error instanceof Refusal ? error.code : undefined,
      kind: error instanceof MqError ? error.kind : undefined,
    }),
  })
}

function errorOf({ code, kind = '', message }: CallFailure): Error {
  if (code !== undefined) return new Refusal(code, message)
  return new MqError(Object.hasOwn(errorKinds, kind) ? (kind as ErrorKind) : 'internal', message)
}
