import { asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { offsetField, onRecord, onTopicOrConsumed, READ_ACTIONS } from '../../../../auth/requests/rights.ts'
import { messageOf } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { unsearchedRemark } from '../../../../protocol/body/unsearched.ts'
import type { HandlersByCode, Request } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { recordStampOf } from '../../../../protocol/message/record-stamp.ts'
import { permittedByKey } from '../../model/admin/permitted-query.ts'
import type { SenderPermissions } from '../guard/sender-permissions.ts'

/** Field that marks a key as a unique key (MixAll.UNIQUE_MSG_QUERY_FLAG). */
const UNIQUE_KEY_FLAG = '_UNIQUE_KEY_QUERY'

export const messageRequests = {
  VIEW_MESSAGE_BY_ID: asQuery(onRecord(offsetField('offset'), ...READ_ACTIONS), {
    audit: 'reads',
    readsRecord: offsetField('offset'),
  }),
  QUERY_MESSAGE: asQuery(onTopicOrConsumed(...READ_ACTIONS), { audit: 'reads' }),
} satisfies RequestDeclarations

/** Requests for single messages by offset or key (docs/protocol/requests.md#offsets-and-messages). */
export function messageHandlers(broker: Broker, senders: SenderPermissions): HandlersByCode {
  const { messages } = broker
  return {
    [RequestCode.VIEW_MESSAGE_BY_ID]: (request) => {
      const offset = request.integer('offset')
      // On a slave, also return the last record: a starting 0.2.0 master asks for it, and cannot use the `stamp` field.
      const mayBeMaster =
        broker.role.isSlave && !broker.settings.isRaftMember && !request.optionalText('topic')
      const body = messages.at(offset) ?? (mayBeMaster ? messages.lastAt(offset) : undefined)
      if (body) return { body }
      // Identify even a deleted record or a marker by its `stamp`, because brokers use this request to compare logs.
      const hidden = broker.store.recordAt(offset)
      return {
        code: ResponseCode.SYSTEM_ERROR,
        remark: `can not find message by the offset, ${offset}`,
        ...(hidden && { extFields: { stamp: recordStampOf(hidden) } }),
      }
    },
    [RequestCode.QUERY_MESSAGE]: async (request) => {
      const gap: { remark?: string; code?: number } = {}
      const found = await permittedByKey(broker, senders.callerOf(request), {
        topic: request.text('topic'),
        key: request.text('key'),
        countMax: request.integer('maxNum'),
        isUniqueKey: request.boolean(UNIQUE_KEY_FLAG),
        isTag: request.optionalText('indexType') === 'T' && !request.boolean(UNIQUE_KEY_FLAG),
        beginMs: timeOf(request, 'beginTimestamp'),
        endMs: timeOf(request, 'endTimestamp'),
        onIncomplete: (untilMs, error) => {
          gap.remark = unsearchedRemark(untilMs, error ? messageOf(error) : 'search again with that end time')
          if (error) gap.code = ResponseCode.SYSTEM_BUSY
        },
      })
      if (found.length === 0) {
        const extFields = { indexLastUpdateTimestamp: '0', indexLastUpdatePhyoffset: '0' }
        return {
          code: ResponseCode.QUERY_NOT_FOUND,
          remark: 'can not find message, maybe time range not correct',
          extFields,
          ...gap,
        }
      }
      const { endMs, endOffset } = messages.indexed
      const extFields = {
        indexLastUpdateTimestamp: String(endMs),
        indexLastUpdatePhyoffset: String(endOffset),
      }
      return { body: Buffer.concat(found), extFields, ...(gap.remark && { remark: gap.remark }) }
    },
  }
}

/**
 * Reads a time. Clients send Java's Long.MAX_VALUE for "any".
 * @throws MqError invalidParameter
 */
function timeOf(request: Request, name: string): number {
  const text = request.text(name)
  return /^\d{17,19}$/.test(text) ? Number.MAX_SAFE_INTEGER : request.integer(name)
}
