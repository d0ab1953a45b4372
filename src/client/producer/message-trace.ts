import { messageOf } from '../../base/errors.ts'
import type { Timer } from '../../base/host.ts'
import { encodeTraceRecord, type TraceRecord } from '../../protocol/message/trace-record.ts'
import { SystemGroup, SystemTopic } from '../../protocol/model/names.ts'
import { isThenable } from '../async/thenable.ts'
import { type ClientError, clientErrorOf } from '../client-error.ts'
import type { ClientInstance } from '../cluster/client-instance.ts'
import type {
  HandleInfo,
  Instrumentation,
  SendInfo,
  SendObserver,
  SendOutcome,
} from '../instrumentation/instrumentation.ts'
import { MessagePreparer, PREPARE_DEFAULTS } from '../message/prepared-message.ts'
import { Sender } from './sender.ts'

/** Maximum time that a trace record waits to be batched with others. */
const FLUSH_MS = 500

/**
 * Maximum number of records per trace message, and of unsent records. Further ones are dropped, as
 * in RocketMQ's client.
 */
const RECORDS_PER_MESSAGE = 100
const UNSENT_RECORDS_MAX = 2048

const TIMEOUT_MS = 5000

/** Result of a handler in a trace record (ConsumeReturnType). */
const ContextCode = { SUCCESS: 0, EXCEPTION: 2 } as const

const REGION = 'DefaultRegion'

/**
 * RocketMQ's message trace: sends records about each send and handler to the trace topic, for
 * dashboards and `mqadmin queryMsgTraceById`. Records that cannot be sent are lost.
 */
export class MessageTrace implements Instrumentation {
  readonly #instance: ClientInstance
  readonly #topic: string
  readonly #preparer: MessagePreparer
  readonly #sender: Sender
  #records: TraceRecord[] = []
  /** Number of records in flight. */
  #sendingCount = 0
  #hasWarned = false
  #timer: Timer | undefined

  constructor(instance: ClientInstance, topic: string = SystemTopic.TRACE) {
    this.#instance = instance
    this.#topic = topic
    this.#preparer = new MessagePreparer(instance.host.clock, instance.uniqueKeys, PREPARE_DEFAULTS)
    this.#sender = new Sender(instance, {
      group: SystemGroup.CLIENT_INNER_PRODUCER,
      retries: 1,
      isAvoidingSlow: true,
      countMax: 16,
      bytesMax: 4 * 1024 * 1024,
    })
  }

  sending(info: SendInfo): SendObserver {
    const startMs = this.#instance.host.clock.nowMs()
    return { ended: (outcome) => this.#recordSend(info, outcome, startMs) }
  }

  handling({ message, group, context }: HandleInfo, run: () => unknown): unknown {
    const { clock, random } = this.#instance.host
    const startMs = clock.monoMs()
    const requestId = random.bytes(16).toString('hex').toUpperCase()
    const { messageId } = message
    const keys = message.keys.join(' ')
    const timeMs = clock.nowMs()
    const retryTimes = context.deliveryCount - 1
    this.#add({ kind: 'SubBefore', timeMs, region: REGION, group, requestId, messageId, retryTimes, keys })
    const ended = (isSuccess: boolean): void => {
      const contextCode = isSuccess ? ContextCode.SUCCESS : ContextCode.EXCEPTION
      const costMs = Math.round(clock.monoMs() - startMs)
      const what = { requestId, messageId, costMs, isSuccess, keys, contextCode }
      this.#add({ kind: 'SubAfter', ...what, timeMs: clock.nowMs(), group })
    }
    return runAndReport(run, ended)
  }

  async close(): Promise<void> {
    this.#flush()
    await this.#sender.close()
  }

  #recordSend({ messages, group, kind, isOrdered }: SendInfo, outcome: SendOutcome, timeMs: number): void {
    const [first] = messages
    if (!first) return
    const { result, durationMs } = outcome
    const isDelayed = [first.delayLevel, first.delayMs, first.deliverAtMs].some(
      (delay) => delay !== undefined,
    )
    this.#add({
      kind: 'Pub',
      timeMs,
      region: REGION,
      group,
      topic: first.topic,
      messageId: result?.messageId ?? '',
      tags: first.tag ?? '',
      keys: keysOf(first.keys),
      storeHost: (result && this.#instance.brokers.masterAddress(result.queue)) ?? '',
      bodyBytes: messages.reduce((bytes, { body }) => bytes + bytesIn(body), 0),
      costMs: Math.round(durationMs),
      messageType: kind === 'half' ? 'half' : isDelayed ? 'delay' : isOrdered ? 'order' : 'normal',
      offsetMessageId: result?.offsetMessageId ?? '',
      isSuccess: result !== undefined,
    })
  }

  #add(record: TraceRecord): void {
    if (this.#records.length + this.#sendingCount >= UNSENT_RECORDS_MAX) return
    this.#records.push(record)
    if (this.#records.length >= RECORDS_PER_MESSAGE) this.#flush()
    else this.#timer ??= this.#instance.host.clock.after(FLUSH_MS, () => this.#flush())
  }

  #flush(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    for (let left = this.#records; left.length > 0; left = this.#records) {
      this.#records = left.slice(RECORDS_PER_MESSAGE)
      void this.#send(left.slice(0, RECORDS_PER_MESSAGE))
    }
  }

  /** Logs lost trace records. Only the first permission error is a warning, as it lasts until an operator acts. */
  #logLostRecords(records: number, error: ClientError): void {
    const isWarning = !this.#hasWarned && error.code === 'noPermission'
    const fields = { topic: this.#topic, records, error: messageOf(error) }
    const { log } = this.#instance.host
    this.#hasWarned ||= isWarning
    if (isWarning)
      log.warn(fields, 'trace records are refused and lost: the user needs Pub on the trace topic')
    else log.debug(fields, 'could not send trace records; they are lost')
  }

  async #send(records: readonly TraceRecord[]): Promise<void> {
    const keys = new Set(records.flatMap(({ messageId, ...rest }) => [messageId, ...splitKeys(rest)]))
    const body = records.map(encodeTraceRecord).join('')
    const request = { selector: undefined, timeoutMs: TIMEOUT_MS, signal: undefined }
    this.#sendingCount += records.length
    try {
      const message = { topic: this.#topic, body, keys: [...keys].filter((key) => key !== '') }
      await this.#sender.send(this.#preparer.one(message), request)
    } catch (error) {
      this.#logLostRecords(records.length, clientErrorOf(error))
    } finally {
      this.#sendingCount -= records.length
    }
  }
}

function splitKeys(record: { readonly keys?: string }): string[] {
  return (record.keys ?? '').split(' ')
}

function keysOf(keys: string | readonly string[] | undefined): string {
  return typeof keys === 'string' ? keys : (keys ?? []).join(' ')
}

/** Runs a handler, reports whether it succeeded, and returns its result unchanged. */
function runAndReport(run: () => unknown, ended: (isSuccess: boolean) => void): unknown {
  let result: unknown
  try {
    result = run()
  } catch (error) {
    ended(false)
    throw error
  }
  if (isThenable(result)) {
    result.then(
      () => ended(true),
      () => ended(false),
    )
  } else ended(true)
  return result
}

/** Size of a body. 0 for an invalid one, whose send has failed. */
function bytesIn(body: string | Uint8Array): number {
  return typeof body === 'string' ? Buffer.byteLength(body) : (body?.byteLength ?? 0)
}
