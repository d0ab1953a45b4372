import { ClientError } from '../../client/client-error.ts'
import type { Message } from '../../client/index.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { PROPERTIES_BYTES_MAX } from '../../protocol/message/record-draft.ts'
import { isLogicalQueue } from '../../protocol/model/queue-mapping.ts'
import { type Cluster, isMaster } from '../cluster/cluster.ts'
import { statusOfRefused, unregisteredText } from '../cluster/refused-brokers.ts'
import type { Dialects } from '../dialects/dialects.ts'
import { bytesOfHex } from '../dialects/message-content.ts'
import { Partitioning, partitionerOption } from '../dialects/partitioning.ts'
import { DELAY_LEVELS, propertyPairs } from '../formats/message-fields.ts'
import { isDelayed } from '../messages/files/batch-sender.ts'
import { Destination } from '../messages/files/destination.ts'
import { formatOfPath, messageFormats } from '../messages/files/message-formats.ts'
import { checkFile, sendFile } from '../messages/files/send-file.ts'
import {
  flag,
  type InputOf,
  listOption,
  optionalInteger,
  optionalOneOf,
  required,
  text,
  timeMs,
  timeOption,
} from '../option.ts'
import { vhostOption, withVariants } from '../variants.ts'
import { type Output, record, type Verb, type VerbContext, verb } from '../verb.ts'

const options = {
  topic: required('topic', 'name of the topic; or Queue:jobs, or Mqtt:home/lamp'),
  body: text('text', 'body of the message, unless there is --file'),
  tag: text('tag', 'tag that consumers can filter by'),
  keys: listOption(' ', 'keys', 'keys to find the message by, separated by spaces'),
  keyHex: text('bytes', 'a binary key instead of --keys, such as 0x0000002a'),
  property: listOption(',', 'name=value', 'further properties, joined by commas'),
  delayLevel: optionalInteger(DELAY_LEVELS, 'delay level of the delivery'),
  delaySeconds: optionalInteger({ min: 1, max: 2 ** 31 - 1, unit: 's' }, 'deliver it after so many seconds'),
  deliverAt: timeOption('deliver it at this time'),
  messageGroup: text('name', 'message group for a FIFO topic. It chooses the queue'),
  broker: text('broker', 'only to this broker, by name or host:port'),
  queue: optionalInteger({ min: 0, max: 65_536 }, 'only to this queue'),
  partitioner: partitionerOption,
  file: text('file', 'send the messages of this file, or with - those of standard input'),
  format: optionalOneOf(messageFormats, 'format of the file (default: by its name, otherwise lines)'),
  fromLine: optionalInteger({ min: 1, max: Number.MAX_SAFE_INTEGER }, 'begin at this line of the file'),
  rate: optionalInteger({ min: 1, max: 1_000_000 }, 'messages of the file per second'),
  dryRun: flag('only check the file'),
  vhost: vhostOption,
}

type Input = InputOf<typeof options>

const toTopic = verb('message', 'send', {
  about: 'send a message, or the messages of a file: lines, NDJSON or CSV',
  options,
  positional: ['topic', 'body'],
  worksOffline: ({ dryRun }) => dryRun,
  mqadmin: {
    name: 'sendMessage',
    flags: {
      't,topic': 'topic',
      'p,body': 'body',
      'k,key': 'keys',
      'c,tags': 'tag',
      'b,broker': 'broker',
      'i,qid': 'queue',
      'm,msgTraceEnable': '',
    },
  },
  api: {
    changes: true,
    record: 'SentMessage',
    without: ['file', 'format', 'fromLine', 'rate', 'dryRun'],
    required: { body: 'body of the message' },
    does: 'send a message',
    present: { words: 'topic summary' },
  },
  mcp: { about: 'Sends one message. All groups of the topic get it.', onlyAdds: true },
  async run(context, input) {
    const { body, file: path, format, fromLine, rate, dryRun } = input
    warnOfDroppedSpaces(context, input)
    if (path === undefined) {
      if (body === undefined)
        throw usageError('Missing body: give a text, or --file. --file - reads standard input.')
      if (dryRun || (format ?? fromLine ?? rate) !== undefined)
        throw usageError('--format, --from-line, --rate and --dry-run require --file.')
      if (body === '-') context.warn('The body is a dash. To send standard input, use --file -')
      return sendOne(context, input, body)
    }
    if (body !== undefined) throw usageError('Give either a body or --file.')
    const order = {
      path,
      format: format ?? formatOfPath(path),
      isGuessed: format === undefined,
      fromLine: fromLine ?? 1,
      shared: commonMessageFields(context, input),
    }
    return dryRun
      ? checkFile(context, order)
      : sendFile(context, order, await destinationOf(context, input), rate)
  },
})

/** The command `ternmq message send`. */
export const sendVerb: Verb = withVariants(toTopic)

async function sendOne(context: VerbContext, input: Input, body: string): Promise<Output> {
  const message = { ...commonMessageFields(context, input), body }
  const destination = await destinationOf(context, input)
  const { producer, queues } = destination
  const hashKey = message.messageGroup
  // Without a key, pick the queue by the clock, so that repeated commands do not all use the first queue.
  const chosen =
    (await destination.queueOf(message, hashKey)) ?? queues?.[context.clock.nowMs() % queues.length]
  const { status, messageId, offsetMessageId, queue, queueOffset } = await producer.send(
    message,
    chosen ? { queue: chosen } : hashKey === undefined ? {} : { hashKey },
  )
  return record({
    status,
    topic: input.topic,
    id: messageId,
    offsetId: offsetMessageId,
    broker: queue.brokerName,
    queue: queue.queueId,
    // A delayed message gets its queue offset only when it is due.
    offset: isDelayed({ message }) ? undefined : queueOffset,
  })
}

function commonMessageFields({ clock, dialects }: VerbContext, input: Input): Omit<Message, 'body'> {
  const { topic, tag, property, delayLevel, delaySeconds, deliverAt, messageGroup } = input
  if ([delayLevel, delaySeconds, deliverAt].filter((delay) => delay !== undefined).length > 1)
    throw usageError('Give only one of --delay-level, --delay-seconds and --deliver-at.')
  if (messageGroup !== undefined && (input.queue ?? input.broker) !== undefined)
    throw usageError('--message-group chooses the queue. Remove it, or --queue and --broker.')
  // Reject huge texts before splitting them, which takes much memory. The producer checks the exact size.
  if ([input.keys, input.keyHex, property].some((text = '') => text.length > 8 * PROPERTIES_BYTES_MAX))
    throw usageError(`The keys and properties of a message may have ${PROPERTIES_BYTES_MAX} bytes.`)
  const { [PropertyName.KEYS]: keys = input.keys, ...ofKey } = binaryKeyOf(dialects, input)
  const pairs = [
    ...(property === undefined ? [] : propertyPairs('--property', property)),
    ...Object.entries(ofKey),
  ]
  return {
    topic,
    ...(tag !== undefined && { tag }),
    ...(keys !== undefined && { keys: keys.split(' ').filter((key) => key !== '') }),
    ...(pairs.length > 0 && { properties: Object.fromEntries(pairs) }),
    ...(delayLevel !== undefined && { delayLevel }),
    ...(delaySeconds !== undefined && { delayMs: delaySeconds * 1000 }),
    ...(deliverAt !== undefined && { deliverAtMs: timeMs(deliverAt, clock.nowMs()) }),
    ...(messageGroup !== undefined && { messageGroup }),
  }
}

/** Warns that `--keys` drops extra spaces. For a protocol with one key, such as Kafka, that can change the queue. */
function warnOfDroppedSpaces(context: VerbContext, { keys = '' }: Input): void {
  if (!/^ | $| {2}/.test(keys)) return
  const hex = Buffer.from(keys).toString('hex')
  context.warn(`--keys drops leading, trailing and repeated blanks. To keep them, use --key-hex 0x${hex}`)
}

/** Returns the message properties that carry the binary key of `--key-hex`. */
function binaryKeyOf(dialects: Dialects, { keyHex, keys }: Input): Record<string, string> {
  if (keyHex === undefined) return {}
  if (keys !== undefined) throw usageError('Give either --keys or --key-hex.')
  const key = bytesOfHex(keyHex) ?? bytesOfHex(`0x${keyHex}`)
  if (!key) throw usageError(`--key-hex must be pairs of hex digits, got "${keyHex.slice(0, 100)}"`)
  const records = dialects.all.find((each) => each.records)?.records
  if (!records) throw usageError('No protocol has binary keys. Use --keys.')
  return records.propertiesOfKey(key)
}

/**
 * Returns the producer and the queues to send to.
 * @throws ClientError notFound if no queue matches `--broker` and `--queue`
 */
async function destinationOf({ cluster, dialects }: VerbContext, input: Input): Promise<Destination> {
  const partitioning = new Partitioning(dialects, input.partitioner)
  const { queue, topic } = input
  const producer = cluster.client.producer({ group: 'ternmq-cli' })
  if (queue === undefined && input.broker === undefined)
    return new Destination(cluster, producer, partitioning)
  const named = input.broker
  const isAsGiven = named === undefined || isLogicalQueue({ brokerName: named })
  const broker = isAsGiven ? named : await nameOfMaster(cluster, named)
  const all = queue === undefined ? producer.queues(topic) : cluster.client.admin.queues(topic)
  const nameOf = (await all).some(isLogicalQueue) ? await cluster.brokerNames(topic) : undefined
  const queues = (await all).filter(
    (each) =>
      (queue === undefined || each.queueId === queue) &&
      (broker === undefined || [nameOf?.(each), each.brokerName].includes(broker)),
  )
  if (queues.length > 0)
    return new Destination(cluster, producer, partitioning, queue === undefined ? queues : queues.slice(0, 1))
  const what = queue === undefined ? 'writable queue' : `queue ${queue}`
  throw new ClientError(
    'notFound',
    `topic ${topic} has no ${what}${broker === undefined ? '' : ` on broker ${broker}`}`,
  )
}

/**
 * Returns the broker name of a master that clients can send to.
 * @param chosen its name, or `host:port`
 * @throws ClientError notFound, notMaster
 */
async function nameOfMaster(cluster: Cluster, chosen: string): Promise<string> {
  if (!chosen.includes(':')) return (await cluster.firstMaster({ broker: chosen })).brokerName
  const all = await cluster.brokers()
  const found = all.find(({ address }) => address === chosen)
  if (found && isMaster(found)) return found.brokerName
  if (found)
    throw new ClientError(
      'notMaster',
      `${chosen} is a slave of ${found.brokerName}, which accepts no messages. To send to its master, use --broker ${found.brokerName}`,
    )
  const status = await statusOfRefused(cluster, chosen)
  throw new ClientError(
    'notFound',
    status
      ? unregisteredText(chosen, status)
      : `No broker is registered with the address ${chosen}. ternmq broker list shows all`,
  )
}

function usageError(message: string): ClientError {
  return new ClientError('invalidParameter', message)
}
