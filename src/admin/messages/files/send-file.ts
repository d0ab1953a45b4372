import { MqError, messageOf } from '../../../base/errors.ts'
import { type Line, LineError, writtenLines } from '../../../base/written/lines.ts'
import { ClientError } from '../../../client/client-error.ts'
import type { Message } from '../../../client/index.ts'
import { MessagePreparer, PREPARE_DEFAULTS } from '../../../client/message/prepared-message.ts'
import { UniqueKeyMaker } from '../../../protocol/message/message-id.ts'
import { isSilence } from '../../cluster/cluster.ts'
import type { FileMessage } from '../../formats/message-fields.ts'
import { counted } from '../../output/rows.ts'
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

/** What to send. */
export interface FileOrder {
  /** `-` is standard input. */
  readonly path: string
  readonly format: MessageFormat
  /** Whether the user has not named the format. */
  readonly isGuessed?: boolean
  /** Messages that begin before this line are skipped. */
  readonly fromLine: number
  /** The topic, and what messages get that do not have it themselves. */
  readonly shared: Omit<Message, 'body'>
}

/**
 * Sends the messages of a file up to its first mistake.
 * @param rate messages per second
 */
export async function sendFile(
  context: VerbContext,
  order: FileOrder,
  destination: Destination,
  rate: number | undefined,
): Promise<Output> {
  const { topic } = order.shared
  const sender = new BatchSender(context, destination, rate)
  const stop = await new FileWalk(context, order, sender).run(isStoredNdjson(order))
  const { count: sent, unsureCount: unsure } = sender
  // such errors have hints, and no line is their cause
  if (stop && sent === 0 && !isAboutLine(stop.error)) throw stop.error
  const note = unsure === 0 ? '' : ` Of these, ${unsure} were not flushed or copied to a slave in time.`
  const output = done(`Sent ${counted(sent, 'message')} to ${topic}.${note}`, {
    topic,
    sent,
    unsure,
    nextLine: stop?.error instanceof EarlyLineError ? order.fromLine : stop?.line,
  })
  if (!stop) return output
  const doubt = isSilence(stop.error) ? ' The last batch may have been stored too.' : ''
  const next = `The messages before this line were sent.${doubt} To continue, add --from-line ${stop.line}`
  return { ...output, failure: `${problemOf(order, stop)}${sent === 0 ? '' : `\n  ${next}`}` }
}

/** Checks a file as `sendFile` does, except for the limits of brokers. */
export async function checkFile(context: VerbContext, order: FileOrder): Promise<Output> {
  const checker = new MessageChecker(context)
  const stop = await new FileWalk(context, order, checker).run(false)
  if (stop && !isAboutLine(stop.error)) throw stop.error
  const valid = checker.count
  const output = done(`Found ${counted(valid, 'valid message')}. Nothing was sent.`, { valid, sent: 0 })
  return { ...output, failure: stop && problemOf(order, stop) }
}

/** Why a file was not read to its end. */
interface Stop {
  /** All messages before it are done. */
  readonly line: number
  readonly error: MqError
}

/** Lines of standard input, or of a pipe in /dev, are sent as they arrive. */
function isStoredNdjson({ format, path }: FileOrder): boolean {
  return format === 'ndjson' && path !== '-' && !path.startsWith('/dev/')
}

function isAboutLine(error: MqError): boolean {
  return error instanceof LineError || isBadMessage(error)
}

function problemOf({ path }: FileOrder, { error, line }: Stop): string {
  return `${path === '-' ? 'standard input' : path}:${line}: ${error.message}`
}

/** Passes the messages of a file to a sink. */
class FileWalk {
  readonly #context: VerbContext
  readonly #order: FileOrder
  readonly #sink: MessageSink
  readonly #reader: MessageReader
  #nextLine = 1

  constructor(context: VerbContext, order: FileOrder, sink: MessageSink) {
    this.#context = context
    this.#order = order
    this.#sink = sink
    this.#reader = messageReader(order.format, order.isGuessed)
  }

  async run(checksExport: boolean): Promise<Stop | undefined> {
    const { fromLine, path } = this.#order
    try {
      const parts = writtenLines(this.#context.readParts(path))
      for await (const lines of checksExport ? withExportChecked(parts, fromLine) : parts)
        await this.#pass(lines)
      this.#reader.end?.()
      // a command that was interrupted at the end names the line after the last one
      if (this.#order.fromLine > this.#nextLine)
        throw new MqError(
          'invalidParameter',
          `--from-line is beyond the end: the input has ${counted(this.#nextLine - 1, 'line')}.`,
        )
      return undefined
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      const own = error instanceof LineError ? error.line : (this.#reader.openLine ?? this.#nextLine)
      return { line: this.#sink.waitingLine ?? own, error }
    }
  }

  async #pass(lines: readonly Line[]): Promise<void> {
    try {
      for (const line of lines) {
        const next = this.#read(line)
        if (next) await this.#sink.add(next)
        this.#nextLine = line.number + 1
      }
    } catch (error) {
      if (error instanceof LineError) await this.#sink.flush()
      throw error
    }
    // a pipe may have its next line much later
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
      return { line: entry.line, hashKey, message: withShared(own, shared) }
    } catch (error) {
      throw error instanceof MqError ? new LineError(entry.line, error.message) : error
    }
  }
}

function withShared(own: FileMessage, all: FileOrder['shared']): Message {
  const { delayLevel, delayMs, deliverAtMs, ...shared } = all
  return {
    ...(isDelayed({ message: own }) ? shared : all),
    ...own,
    ...(shared.properties && { properties: { ...shared.properties, ...own.properties } }),
  }
}

/** Checks messages as a producer does. */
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
    // nothing waits
  }
}
