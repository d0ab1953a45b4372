import type { MessageExt } from '../../protocol/message/message-codec.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { bodyOf } from '../dialects/message-content.ts'
import type { BodyOrigin, BodySchemas } from '../formats/schemas/body-schemas.ts'
import { JsonOnly, type Row, type VerbContext } from '../verb.ts'

/** The decode budgets, in characters, for one body and for all bodies of a list. */
const BODY_CHARACTERS_MAX = 2 * 1024 * 1024
const LIST_CHARACTERS_MAX = 16 * 1024 * 1024

const WARNINGS_MAX = 5

const DECODED_CELL_NAMES = { body: 'decodedBody', key: 'decodedKey' } as const

type Bytes = Parameters<BodySchemas['decode']>[0]

/** Adds the cells `decodedBody` and `decodedKey` to a command's message rows, if schemas are configured. */
export class DecodedRows {
  readonly #context: VerbContext
  readonly #printedWarnings = new Set<string>()
  #remainingCharacters: number

  /** @param isStream whether each row is printed at once, so that their total size has no limit */
  constructor(context: VerbContext, { isStream = false } = {}) {
    this.#context = context
    this.#remainingCharacters = isStream ? Number.POSITIVE_INFINITY : LIST_CHARACTERS_MAX
  }

  /** Adds the decoded cells to a message's row. Retries and dead letters use the schema of their original topic. */
  async ofTopic(row: Row, message: MessageExt): Promise<Row> {
    const { dialects, schemas, spelling } = this.#context
    if (!schemas) return row
    const { properties, topic } = message
    const stored = [
      topic,
      properties.get(PropertyName.RETRY_TOPIC),
      properties.get(PropertyName.REAL_TOPIC),
    ].filter((name) => name !== undefined)
    await spelling.loadFor('topic', stored)
    const names = stored.flatMap((name) => [spelling.shownName('topic', name), name])
    const body = bodyOf(message)
    const { key, value } = dialects.contentOf({ properties, body: () => body }) ?? { value: body }
    return {
      ...row,
      ...(key && (await this.#decodeCell({ whole: key }, { kind: 'topics', names, part: 'key' }))),
      ...(value && (await this.#decodeCell({ whole: value }, { kind: 'topics', names, part: 'body' }))),
    }
  }

  /** Returns the decoded body cell for a message of a queue in a virtual host. */
  ofQueue(bytes: Bytes, { queue, vhost }: { readonly queue: string; readonly vhost: string }): Promise<Row> {
    return this.#decodeCell(bytes, { kind: 'queues', names: [`${vhost}/${queue}`, queue], part: 'body' })
  }

  async #decodeCell(bytes: Bytes, origin: BodyOrigin): Promise<Row> {
    const { isJson, schemas, signal } = this.#context
    if (!schemas || signal.aborted) return {}
    const granted = Math.max(0, Math.min(BODY_CHARACTERS_MAX, this.#remainingCharacters))
    const allowance = { left: granted }
    let decoded = await (await schemas()).decode(bytes, origin, allowance)
    if (!decoded) return {}
    this.#remainingCharacters -= granted - allowance.left
    if (allowance.left < 0 && granted < BODY_CHARACTERS_MAX)
      decoded = { error: 'the list has too many fields. Ask for fewer messages' }
    if ('error' in decoded && !isJson) this.#warn(`a ${origin.part} is not decoded: ${decoded.error}`)
    return { [DECODED_CELL_NAMES[origin.part]]: new JsonOnly(decoded) }
  }

  #warn(text: string): void {
    if (this.#printedWarnings.has(text) || this.#printedWarnings.size === WARNINGS_MAX) return
    this.#printedWarnings.add(text)
    this.#context.warn(text)
  }
}
