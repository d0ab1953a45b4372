// What the coordinator of a consumer group sends to the owners of its partitions, in Kafka's flexible encoding.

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

/** A kind of request to an owner. A change of its layout needs a new name. */
export interface Question<Ask, Answer> {
  readonly name: string
  readonly ask: Type<Ask>
  readonly answer: Type<Answer>
  /** Whether the answer need not wait for the owner's Raft group. Default: false. */
  readonly isSoft?: boolean
}

/** Infers the types of a question. */
export function defineQuestion<Ask, Answer>(question: Question<Ask, Answer>): Question<Ask, Answer> {
  return question
}

export const NOTHING = struct({})

/** Stands for the consumer group in a question that is about none. */
export const NO_GROUP = ''

/** A commit holds up the heartbeats on its connection, so this is well below usual sessions. */
export const BATCH_MS_MAX = 3000

/** For the questions of a batch, and again for their answers. Each must fit into one frame. */
export const BATCH_BYTES_MAX = 12 * 1024 * 1024

const sent = struct({ name: string, group: string, slotEpoch: int64, body: bytes })
/** The body of an error is its text. */
const outcome = struct({ errorCode: int16, body: bytes })
/** `lossEpoch`: the owner's last loss of records after which the coordinator has removed the members. */
const batch = struct({ from: string, ticket: string, lossEpoch: int32, questions: array(sent) })
/** Without `outcomes`, nothing was done. `lossEpoch` is 0, or a loss that the coordinator must handle first. */
const reply = struct({ ticket: string, lossEpoch: int32, outcomes: nullable(array(outcome)) })

export type SentQuestion = ValueOf<typeof sent>
export type Outcome = ValueOf<typeof outcome>
export type Batch = ValueOf<typeof batch>
export type Reply = ValueOf<typeof reply>

export const OWNER_BATCH: PeerCall<Batch, Reply> = {
  code: CallCode.OWNER_BATCH,
  encode: (call) => ({ body: encodeValue(batch, call) }),
  decode: ({ body }) => decodeValue(batch, body),
  encodeResult: (result) => encodeValue(reply, result),
  decodeResult: (body) => decodeValue(reply, body),
  unserved: () => {
    throw new MqError('busy', 'this broker does not serve Kafka clients at present')
  },
}

/** Clients repeat the call, and keep their coordinator. */
export function tryAgain(reason: string): Refusal {
  return new Refusal(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, reason)
}

export function tooLarge(): Refusal {
  return new Refusal(
    ErrorCode.INVALID_REQUEST,
    `a call may have at most ${BATCH_BYTES_MAX} bytes for one broker: name fewer partitions`,
  )
}
