// The requests from a consumer group's coordinator to the broker groups that own its partitions.

import { MqError } from '../../../../base/errors.ts'
import type { PeerCall } from '../../../../protocol/peer/peer-call.ts'
import { CallCode } from '../../model/call-code.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { decodeValue, encodeValue } from '../codec/flexible-value.ts'
import {
  array,
  bytes,
  int16,
  int32,
  int64,
  nullable,
  string,
  struct,
  type Type,
  type ValueOf,
} from '../codec/schema.ts'
import { Refusal } from '../refusal.ts'

/** A request type from a coordinator to a partition owner. A change of its layout needs a new name. */
export interface OwnerRequestType<Ask, Answer> {
  readonly name: string
  readonly ask: Type<Ask>
  readonly answer: Type<Answer>
  /** Whether the response need not wait for a commit in the receiver's Raft group. Default: false. */
  readonly isSoft?: boolean
}

/** Defines a request type, and infers its TypeScript types from its schemas. */
export function defineOwnerRequest<Ask, Answer>(
  question: OwnerRequestType<Ask, Answer>,
): OwnerRequestType<Ask, Answer> {
  return question
}

export const EMPTY_BODY = struct({})

/** The placeholder group name in a request that is not about one consumer group. */
export const NO_GROUP = ''

/** Timeout of a batch. It is well below session timeouts, because a commit blocks its connection's heartbeats. */
export const BATCH_MS_MAX = 3000

/** Size limit for a batch's requests, and separately for its responses. Each side must fit into one frame. */
export const BATCH_BYTES_MAX = 12 * 1024 * 1024

const ownerRequest = struct({ name: string, group: string, slotEpoch: int64, body: bytes })
/** The result of one request. For an error, `body` is the error text. */
const outcome = struct({ errorCode: int16, body: bytes })
/** A batch of coordinator requests. `lossEpoch` names the receiver's last data loss that the sender has handled. */
const batch = struct({ from: string, ticket: string, lossEpoch: int32, questions: array(ownerRequest) })
/** A batch response. `outcomes` is null if no request ran. A non-zero `lossEpoch` reports an unhandled data loss. */
const reply = struct({ ticket: string, lossEpoch: int32, outcomes: nullable(array(outcome)) })

export type OwnerRequest = ValueOf<typeof ownerRequest>
export type OwnerOutcome = ValueOf<typeof outcome>
export type OwnerBatch = ValueOf<typeof batch>
export type OwnerBatchReply = ValueOf<typeof reply>

export const OWNER_BATCH: PeerCall<OwnerBatch, OwnerBatchReply> = {
  code: CallCode.OWNER_BATCH,
  encode: (call) => ({ body: encodeValue(batch, call) }),
  decode: ({ body }) => decodeValue(batch, body),
  encodeResult: (result) => encodeValue(reply, result),
  decodeResult: (body) => decodeValue(reply, body),
  unserved: () => {
    throw new MqError('busy', 'this broker does not serve Kafka clients at present')
  },
}

/** A Refusal after which clients retry the call at the same coordinator. */
export function tryAgain(reason: string): Refusal {
  return new Refusal(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, reason)
}

export function tooLarge(): Refusal {
  return new Refusal(
    ErrorCode.INVALID_REQUEST,
    `a call may have at most ${BATCH_BYTES_MAX} bytes for one broker: name fewer partitions`,
  )
}
