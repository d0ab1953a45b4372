import { LANGUAGE_TEXTS } from '../../protocol/model/listed-client.ts'
import type { DecodeResult } from '../formats/schemas/body-schemas.ts'
import { JsonOnly, type Row, type Value } from '../verb.ts'

/** The words that people read in place of constants, by cell. `--json` and the API keep the constants. */
const CONSTANT_TEXTS: Readonly<Record<string, ReadonlyMap<Value, string>>> = {
  language: LANGUAGE_TEXTS,
  type: new Map([['UNSPECIFIED', 'any']]),
  state: new Map([
    ['noMembers', 'no consumers'],
    ['deadLetter', 'dead letter'],
  ]),
}

/** Returns the name of a client's language. It is empty if the client has not told it. */
export function languageText(language: string): string {
  return CONSTANT_TEXTS.language?.get(language) ?? language
}

/** Adds entries to a row's `display` cell, which overrides values for human-readable output but not for JSON. */
export function withDisplay(row: Row, cells: Row): Row {
  return { ...row, display: new JsonOnly({ ...displayOf(row), ...cells }) }
}

/** Returns a row as people read it: with words for constants, and with its `display` overrides. */
export function displayed(given: Row): Row {
  let row = given
  for (const cell in CONSTANT_TEXTS) {
    const text = CONSTANT_TEXTS[cell]?.get(row[cell])
    if (text !== undefined) row = { ...row, [cell]: text }
  }
  if (!(row.display ?? row.decodedBody ?? row.decodedKey)) return row
  return {
    ...row,
    ...displayOf(row),
    ...decodedJsonCell('keys', row.decodedKey),
    ...decodedJsonCell('body', row.decodedBody),
  }
}

function decodedJsonCell(name: string, cell: Value): Row {
  const decoded = cell instanceof JsonOnly && (cell.toJSON() as DecodeResult)
  return decoded && 'value' in decoded ? { [name]: JSON.stringify(decoded.value) } : {}
}

function displayOf({ display }: Row): Row {
  return display instanceof JsonOnly ? (display.toJSON() as Row) : {}
}
