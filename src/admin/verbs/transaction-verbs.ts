import { messageOf } from '../../base/errors.ts'
import { ClientError } from '../../client/client-error.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import {
  type OffsetMessageId,
  offsetMessageIdText,
  parseOffsetMessageId,
} from '../../protocol/message/message-id.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { RESUMED, resumedOffsetOf } from '../../protocol/message/resumed-mark.ts'
import { SystemTopic } from '../../protocol/model/names.ts'
import { readersIfTopicExists } from '../groups/queue-reader.ts'
import { DecodedRows } from '../messages/decoded-rows.ts'
import { findByLogOffset } from '../messages/message-lookup.ts'
import { listRowFormatter } from '../messages/message-text.ts'
import { type FoundMessage, foundAt } from '../messages/topic-scan.ts'
import { integer, required, text } from '../option.ts'
import { done, type Row, table, type Verb, type VerbContext, verb } from '../verb.ts'

const PARKED_TOPIC = SystemTopic.TRANS_CHECK_MAX_TIME

const listParkedVerb = verb('transaction', 'parked', {
  about: 'list transactional messages that were parked after the last check',
  empty: 'No transactions are parked.',
  options: {
    group: text('group', 'only this producer group'),
    max: integer(100, { min: 1, max: 1_000_000 }, 'maximum number of messages'),
  },
  api: { changes: false, rows: 'ParkedTransaction' },
  mcp: {
    about: 'Transactional messages that the broker has stopped checking, after too many checks.',
    paging: 'skip',
  },
  async run(context, { group, max }) {
    const rows = new Map<string, Row>()
    const rowOf = listRowFormatter(context)
    const decoded = new DecodedRows(context)
    for await (const found of parkedMessages(context)) {
      const { properties, storeHost: host, commitLogOffset } = found.message
      const resumed = resumedOffsetOf(properties.get(RESUMED))
      if (resumed !== undefined) {
        // This record marks an earlier parked message as resumed, so drop that message's row.
        rows.delete(offsetMessageIdText({ host, offset: resumed }))
        continue
      }
      const producers = properties.get(PropertyName.PGROUP) ?? ''
      if (group !== undefined && group !== producers) continue
      const offsetId = offsetMessageIdText({ host, offset: commitLogOffset })
      const topic = properties.get(PropertyName.REAL_TOPIC) ?? ''
      rows.set(offsetId, {
        ...(await decoded.ofTopic(rowOf(found), found.message)),
        offsetId,
        topic,
        group: producers,
      })
    }
    return table([...rows.values()].slice(0, max), [
      'offsetId',
      'topic',
      'group',
      'id',
      'keys',
      'stored',
      'body',
    ])
  },
})

const resumeVerb = verb('transaction', 'resume', {
  about: 'let the broker check a parked transaction again',
  options: { id: required('offsetId', 'offset id of the message, from `transaction parked`') },
  positional: ['id'],
  api: { changes: true, record: 'ResumedTransaction' },
  mcp: { about: 'Lets the broker check a parked transaction again.', onlyAdds: true },
  async run({ cluster }, { id }) {
    const place = offsetIdOf(id)
    const masters = await cluster.masters()
    const owner = masters.find(({ address }) => address === `${place.host.ip}:${place.host.port}`)
    const found = owner ?? (await findByLogOffset(cluster, place, masters))
    if (!found)
      throw new ClientError(
        'notFound',
        `no broker has a message with the offset id ${id}. ternmq transaction parked lists the offset ids`,
      )
    await cluster.broker(found.address, RequestCode.RESUME_CHECK_HALF_MESSAGE, { msgId: id })
    return done(`The broker will check ${id} again.`, { id })
  },
})

export const transactionVerbs: readonly Verb[] = [listParkedVerb, resumeVerb]

/**
 * Parses an offset message id.
 * @throws ClientError invalidParameter for an invalid id, and for a message's unique id
 */
function offsetIdOf(id: string): OffsetMessageId {
  try {
    return parseOffsetMessageId(id)
  } catch (cause) {
    const text = `${messageOf(cause)}. ternmq transaction parked lists the offset ids`
    throw new ClientError('invalidParameter', text, { cause })
  }
}

/** Yields the transactional messages that brokers gave up on (parked) after too many status checks. */
async function* parkedMessages({ cluster, signal }: VerbContext): AsyncGenerator<FoundMessage> {
  for (const reader of await readersIfTopicExists(cluster, PARKED_TOPIC, { from: 'begin' })) {
    for (let messages = await reader.next(); messages.length > 0; messages = await reader.next()) {
      signal.throwIfAborted()
      yield* messages.map((message) => foundAt(reader, message))
    }
  }
}
