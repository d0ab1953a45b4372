import { MqError } from '../../../base/errors.ts'
import { type Line, LineError } from '../../../base/written/lines.ts'
import { EXPORT_KEY, NO_VALUE } from './exported-message.ts'
import { messageReader } from './message-formats.ts'

/** How much of a file is checked ahead. The lines are buffered in memory, as a pipe cannot be read twice. */
const CHECKED_CHARACTERS_MAX = 64 * 1024 * 1024

/** An error in the input file that was found before the first message was sent. */
export class EarlyLineError extends LineError {}

/**
 * Yields the lines of an NDJSON file. Lines of an export are buffered until it is known that no record lacks a value,
 * so that a topic is not copied in part.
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
    // As for any other file, the lines before an unreadable one are still sent.
    if (!(error instanceof EarlyLineError)) yield* waiting
    throw error
  }
  yield* waiting
}

class ExportCheck {
  /** Whether checking has stopped, because the file is not an export or is too large to buffer. */
  isOver = false
  readonly #fromLine: number
  #characters = 0

  constructor(fromLine: number) {
    this.#fromLine = fromLine
  }

  /** @throws EarlyLineError */
  add(line: Line): void {
    if (this.isOver) return
    // Skipped lines are buffered too, so they count towards the limit.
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
    // Other errors in a line are reported later, when that line is sent.
    return error.message === NO_VALUE
  }
}
