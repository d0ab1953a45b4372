import { MqError, messageOf } from '../../../base/errors.ts'
import { type Line, LineError, readUserLines } from '../../../base/written/lines.ts'
import { ClientError } from '../../../client/client-error.ts'
import type { Message } from '../../../client/index.ts'
import { MessagePreparer, PREPARE_DEFAULTS } from '../../../client/message/prepared-message.ts'
import { UniqueKeyMaker } from '../../../protocol/message/message-id.ts'
import { isUnreachableError } from '../../cluster/cluster.ts'
import type { FileMessage } from '../../formats/message-fields.ts'
import { countText } from '../../output/rows.ts'
import { done, type Output, type VerbContext } from '../../verb.ts'
import {
  BatchSender,
  isBadMessage,
  isDelayed,
  type MessageSink,
  type NumberedMessage,
} from './batch-sender.ts'
import type { Destination } from './destination.ts'
import { EarlyLineError, withExportChecked } from './export-check.ts'
import { type MessageFormat, type MessageReader, messageReader } from './message-formats.ts'

/** How many lines are read between two progress updates. */
const PROGRESS_LINES = 1000

/** Describes which file to send as messages, and how to read it. */
export interface SendFileOptions {
  /** The file path. `-` is standard input. */
  readonly path: string
  readonly format: MessageFormat
  /** Whether the format was guessed because the user did not specify it. */
  readonly isGuessed?: boolean
  /** Messages that begin before this line are skipped. */
  readonly fromLine: number
  /** The topic, and default values for fields that a message does not set. */
  readonly shared: Omit<Message, 'body'>
}

/**
 * Sends the messages of a file up to its first mistake.
 * @param rate messages per second
 */
export async function sendFile(
  context: VerbContext,
  order: SendFileOptions,
  destination: Destination,
  rate: number | undefined,
): Promise<Output> {
  const { topic } = order.shared
  const sender = new BatchSender(context, destination, rate)
  const stop = await new FileFeeder(context, order, sender).run(isRegularNdjsonFile(order))
  const { count: sent, unconfirmedCount: unsure } = sender
  // Rethrow an error that is not about an input line, so that the CLI prints it with its usual hint.
  if (stop && sent === 0 && !isAboutLine(stop.error)) throw stop.error
  const note = unsure === 0 ? '' : ` Of these, ${unsure} were not flushed or copied to a slave in time.`
  const output = done(`Sent ${countText(sent, 'message')} to ${topic}.${note}`, {
    topic,
    sent,
    unsure,
    nextLine: stop?.error instanceof EarlyLineError ? order.fromLine : stop?.line,
  })
  if (!stop) return output
  const doubt = isUnreachableError(stop.error) ? ' The last batch may have been stored too.' : ''
  const next = `The messages before this line were sent.${doubt} To continue, add --from-line ${stop.line}`
  return { ...output, failure: `${stopErrorText(order, stop)}${sent === 0 ? '' : `\n  ${next}`}` }
}

/** Validates the messages of a file without sending them. Broker-side limits are not checked. */
export async function checkFile(context: VerbContext, order: SendFileOptions): Promise<Output> {
  const checker = new MessageChecker(context)
  const stop = await new FileFeeder(context, order, checker).run(false)
  if (stop && !isAboutLine(stop.error)) throw stop.error
  const valid = checker.count
  const output = done(`Found ${countText(valid, 'valid message')}. Nothing was sent.`, { valid, sent: 0 })
  return { ...output, failure: stop && stopErrorText(order, stop) }
}

/** Why and where sending a file stopped before its end. */
interface SendStop {
  /** The line at which sending stopped. All messages before it were processed. */
  readonly line: number
  readonly error: MqError
}

/** Whether the input is a regular NDJSON file. Lines from standard input or a pipe in /dev are sent as they arrive. */
function isRegularNdjsonFile({ format, path }: SendFileOptions): boolean {
  return format === 'ndjson' && path !== '-' && !path.startsWith('/dev/')
}

function isAboutLine(error: MqError): boolean {
  return error instanceof LineError || isBadMessage(error)
}

function stopErrorText({ path }: SendFileOptions, { error, line }: SendStop): string {
  return `${path === '-' ? 'standard input' : path}:${line}: ${error.message}`
}

/** Passes the messages of a file to a sink. */
class FileFeeder {
  readonly #context: VerbContext
  readonly #order: SendFileOptions
  readonly #sink: MessageSink
  readonly #reader: MessageReader
  #nextLine = 1

  constructor(context: VerbContext, order: SendFileOptions, sink: MessageSink) {
    this.#context = context
    this.#order = order
    this.#sink = sink
    this.#reader = messageReader(order.format, order.isGuessed)
  }

  async run(checksExport: boolean): Promise<SendStop | undefined> {
    const { fromLine, path } = this.#order
    try {
      const parts = readUserLines(this.#context.readParts(path))
      for await (const lines of checksExport ? withExportChecked(parts, fromLine) : parts)
        await this.#feedLines(lines)
      this.#reader.end?.()
      // Allow a start line just after the last line, where an interrupted send may have told the user to resume.
      if (this.#order.fromLine > this.#nextLine)
        throw new MqError(
          'invalidParameter',
          `--from-line is beyond the end: the input has ${countText(this.#nextLine - 1, 'line')}.`,
        )
      return undefined
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      const own = error instanceof LineError ? error.line : (this.#reader.openLine ?? this.#nextLine)
      return { line: this.#sink.waitingLine ?? own, error }
    }
  }

  async #feedLines(lines: readonly Line[]): Promise<void> {
    try {
      for (const line of lines) {
        const next = this.#read(line)
        if (next) await this.#sink.add(next)
        this.#nextLine = line.number + 1
        if (line.number % PROGRESS_LINES === 0) this.#context.progress(line.number, Infinity, 'lines read')
      }
    } catch (error) {
      if (error instanceof LineError) await this.#sink.flush()
      throw error
    }
    // Send now, because a pipe may deliver its next line much later.
    await this.#sink.flush()
  }

  /** @throws LineError */
  #read(line: Line): NumberedMessage | undefined {
    const { fromLine, shared } = this.#order
    const first = this.#reader.openLine ?? line.number
    if (line.problem !== undefined && first >= fromLine) throw new LineError(first, line.problem)
    const entry = this.#reader.add(line)
    if (!entry || entry.line < fromLine) return undefined
    try {
      const { hashKey = shared.messageGroup, ...own } = entry.read(this.#context.clock.nowMs())
      return { line: entry.line, hashKey, message: withDefaults(own, shared) }
    } catch (error) {
      throw error instanceof MqError ? new LineError(entry.line, error.message) : error
    }
  }
}

function withDefaults(own: FileMessage, all: SendFileOptions['shared']): Message {
  const { delayLevel, delayMs, deliverAtMs, ...shared } = all
  return {
    ...(isDelayed({ message: own }) ? shared : all),
    ...own,
    ...(shared.properties && { properties: { ...shared.properties, ...own.properties } }),
  }
}

/** Validates messages as a producer does, without sending them. */
class MessageChecker implements MessageSink {
  count = 0
  readonly waitingLine = undefined
  readonly #preparer: MessagePreparer

  constructor({ clock }: VerbContext) {
    const ids = new UniqueKeyMaker({ ip: '127.0.0.1', pid: 0, salt: 0 })
    this.#preparer = new MessagePreparer(clock, ids, PREPARE_DEFAULTS)
  }

  async add({ line, message }: NumberedMessage): Promise<void> {
    try {
      this.#preparer.entry(message)
      this.count++
    } catch (error) {
      throw error instanceof ClientError ? new LineError(line, messageOf(error)) : error
    }
  }

  async flush(): Promise<void> {
    // This sink buffers nothing, so there is nothing to flush.
  }
}
