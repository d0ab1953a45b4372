import { MqError } from '../../../base/errors.ts'
import { type Line, LineError } from '../../../base/written/lines.ts'
import { EXPORT_KEY, NO_VALUE } from './exported-message.ts'
import { messageReader } from './message-formats.ts'

/** How much of an input file is validated before sending. It is buffered, as a pipe cannot be read twice. */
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
    // On a read error, still send the buffered lines, as for a file that is not an export.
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
    // Lines before `--from-line` are not checked but still buffered, so they count towards the memory limit.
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
    // Look only for a null value. Other errors in a line are reported later, when that line is sent.
    return error.message === NO_VALUE
  }
}
