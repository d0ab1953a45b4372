import { MqError } from '../../../base/errors.ts'
import { type Line, LineError } from '../../../base/written/lines.ts'
import { EXPORT_KEY, NO_VALUE } from './exported-message.ts'
import { messageReader } from './message-formats.ts'

/** The lines wait in memory, because a file may be a pipe, which cannot be read twice. */
const CHECKED_CHARACTERS_MAX = 64 * 1024 * 1024

/** A mistake that was found before the first message was sent. */
export class EarlyLineError extends LineError {}

/**
 * Passes on the lines of an NDJSON file. Those of an export wait until they are known to have no record without a
 * value, so that a topic is not copied in part.
 * @throws EarlyLineError
 */
export async function* withExportChecked(
  parts: AsyncIterable<Line[]>,
  fromLine: number,
): AsyncGenerator<Line[]> {
  const waiting: Line[][] = []
  const check = new ExportCheck(fromLine)
  try {
    for await (const lines of parts) {
      waiting.push(lines)
      for (const line of lines) check.add(line)
      if (check.isOver) yield* waiting.splice(0)
    }
  } catch (error) {
    // as in other files, the lines before one that cannot be read are sent
    if (!(error instanceof EarlyLineError)) yield* waiting
    throw error
  }
  yield* waiting
}

class ExportCheck {
  /** The file is no export, or the rest of it is too much to keep. */
  isOver = false
  readonly #fromLine: number
  #characters = 0

  constructor(fromLine: number) {
    this.#fromLine = fromLine
  }

  /** @throws EarlyLineError */
  add(line: Line): void {
    if (this.isOver) return
    // skipped lines wait too, so they count
    this.#characters += line.text.length + 1
    const isOther = line.text.trim() !== '' && !line.text.includes(`"${EXPORT_KEY}"`)
    this.isOver = isOther || this.#characters > CHECKED_CHARACTERS_MAX
    if (line.number >= this.#fromLine && lacksValue(line)) throw new EarlyLineError(line.number, NO_VALUE)
  }
}

function lacksValue(line: Line): boolean {
  if (!/"body":\s*""/.test(line.text)) return false
  try {
    messageReader('ndjson').add(line)?.read(0)
    return false
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    // other mistakes are reported when their turn comes
    return error.message === NO_VALUE
  }
}
