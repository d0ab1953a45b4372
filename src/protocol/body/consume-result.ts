import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields } from '../json/json-fields.ts'

/** Results of a listener for one message. */
export const consumeResults = [
  'CR_SUCCESS',
  'CR_LATER',
  'CR_ROLLBACK',
  'CR_COMMIT',
  'CR_THROW_EXCEPTION',
  'CR_RETURN_NULL',
] as const

/** Result of consuming one message on request: the body of a client's response to CONSUME_MESSAGE_DIRECTLY. */
export interface ConsumeMessageDirectlyResult {
  readonly order: boolean
  readonly autoCommit: boolean
  readonly consumeResult: (typeof consumeResults)[number]
  readonly remark?: string
  /** How long consuming took, in ms. The misspelled name is RocketMQ's. */
  readonly spentTimeMills: number
}

export function encodeConsumeResult(result: ConsumeMessageDirectlyResult): Buffer {
  const { autoCommit, consumeResult, order, remark, spentTimeMills } = result
  return fastJsonBytes({ autoCommit, consumeResult, order, remark, spentTimeMills })
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeConsumeResult(body: Buffer): ConsumeMessageDirectlyResult {
  const fields = JsonFields.ofBody(body, 'consume result')
  const remark = fields.optionalText('remark')
  return {
    order: fields.flag('order', false),
    autoCommit: fields.flag('autoCommit', true),
    consumeResult: fields.word('consumeResult', consumeResults),
    spentTimeMills: fields.integer('spentTimeMills', 0),
    ...(remark === undefined ? {} : { remark }),
  }
}
